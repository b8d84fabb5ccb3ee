// Generates mpreg.mjs and mpreg.d.mts from src. With --check, it fails if they are out of date instead.
//
// Users copy and read mpreg.mjs, so this keeps the comments and blank lines that a bundler would drop. The
// source files are joined into one module, which is why their top-level names must be unique.
import { readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import ts from "typescript";

const local = (name) => fileURLToPath(new URL(name, import.meta.url));
const read = (name) => readFileSync(local(name), "utf8").replaceAll("\r\n", "\n");
const blankLine = "//blank";
const banner = `// The mpreg client for Node.js and browsers. MIT license.
// Generated from clients/js/src by "npm run build". DO NOT EDIT.\n`;

/** Returns the named source file after those that it imports, without imports and exports. */
function inline(name, seen) {
  if (seen.has(name)) return "";
  seen.add(name);
  const text = read(`src/${name}.ts`);
  const imports = /^import (type )?\{[^}]*\} from "\.\/([\w-]+)\.js";\n/gm;
  const dependencies = [...text.matchAll(imports)].filter(([, typeOnly]) => !typeOnly).map((match) => inline(match[2], seen));
  const body = text.replace(imports, "").replace(/^export (?!(type )?\{)/gm, "");
  return `${dependencies.join("")}\n// src/${name}.ts\n\n${body}`;
}

/** Compiles one TypeScript module, and returns the output files by name. */
function compile(source) {
  const { config } = ts.readConfigFile(local("tsconfig.json"), ts.sys.readFile);
  const options = {
    ...ts.parseJsonConfigFileContent(config, ts.sys, local(".")).options,
    target: ts.ScriptTarget.ESNext, // only removes types; for es2022, the compiler adds aliases for some classes
    noEmit: false, declaration: true, stripInternal: true, newLine: ts.NewLineKind.LineFeed,
  };
  const host = ts.createCompilerHost(options);
  const { readFile } = host;
  host.readFile = (name) => (basename(name) === "mpreg.mts" ? source : readFile(name));
  const program = ts.createProgram([local("mpreg.mts")], options, host);
  const output = {};
  const { diagnostics } = program.emit(undefined, (name, text) => { output[basename(name)] = text; });
  const errors = [...ts.getPreEmitDiagnostics(program), ...diagnostics];
  if (errors.length > 0) throw new Error(ts.formatDiagnostics(errors, host));
  return output;
}

/** Restores the blank lines and the two-space indentation of the source. */
function format(text) {
  return text
    .replace(new RegExp(`^ *${blankLine}$`, "gm"), "")
    .replace(/^(?: {4})+/gm, (indent) => indent.slice(indent.length / 2))
    .replace(/\n{3,}/g, "\n\n");
}

/** Returns the code of values.ts and printing.ts as a template literal, for the program of worker threads. */
function valuesLiteral() {
  const compilerOptions = { target: ts.ScriptTarget.ESNext, removeComments: true, newLine: ts.NewLineKind.LineFeed };
  const { outputText } = ts.transpileModule(inline("values", new Set()) + inline("printing", new Set()), { compilerOptions });
  const code = outputText.replace('"use strict";\n', "");
  return `\`\n${code.replace(/[\\`]|\$(?=\{)/g, "\\$&")}\``;
}

const seen = new Set();
const source = inline("index", seen) + inline("protocol", seen) + inline("typed", seen); // which are imported only for their types
const output = compile(source.replace(/^$/gm, blankLine));
const files = {
  "mpreg.mjs": banner + format(output["mpreg.mjs"].replace('"<values.ts>"', valuesLiteral)),
  "mpreg.d.mts": `${banner}/// <reference lib="es2022" />\n${format(output["mpreg.d.mts"])}`,
};
for (const [name, text] of Object.entries(files)) {
  if (!process.argv.includes("--check")) {
    writeFileSync(local(name), text);
  } else if (read(name) !== text) {
    console.error(`${name} is out of date: run "npm run build" in clients/js`);
    process.exitCode = 1;
  }
}
