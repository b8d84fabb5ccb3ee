// Reads .env files as a node does. docs/reference/configuration.md describes the syntax, and
// internal/config/dotenv/testdata has the test vectors.
import { bareEscapes, Expander, maxDotenvValue, plainEscapes, quotedEscapes } from "./expansion.js";
import type { Incomplete, Variables } from "./expansion.js";

/** The variables of a file. errors says why a variable must not be used, and never quotes a value. */
export interface Dotenv {
  values: Map<string, string>;
  errors: Map<string, string>;
}

/**
 * Parses a file. In references, the variables of environment override those of the file. It throws for a line in
 * another encoding, which may be a setting that is needed.
 */
export function parseDotenv(bytes: Uint8Array, environment: Variables): Dotenv {
  const text = decodeTextFile(bytes);
  if (bytes.includes(0) && new TextDecoder().decode(bytes).includes("MPREG_")) {
    throw new Error("it is in UTF-16, but has a setting in UTF-8; write the whole file in UTF-8");
  }
  return new DotenvParser(text, environment).parse();
}

/** Decodes text by its byte order mark, or else as UTF-8. It throws if the text has a NUL byte. */
export function decodeTextFile(bytes: Uint8Array): string {
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : bytes[0] === 0xfe && bytes[1] === 0xff ? "utf-16be" : "utf-8";
  const text = new TextDecoder(encoding).decode(bytes).replace(/\r\n?/g, "\n");
  const nul = text.indexOf("\0");
  if (nul >= 0) throw new Error(`line ${lineNumber(text, nul)} has a NUL byte, as text in UTF-16 does; write the whole file in UTF-8`);
  return text;
}

function lineNumber(text: string, position: number): number {
  return text.slice(0, position).split("\n").length;
}

const dotenvSyntax = {
  blank: /(?:\s|[#;][^\n]*)*/y, // systemd also allows ; for comments
  space: /[^\S\n]*/y,
  export: /^(?:export|declare -x|typeset -x|set)[ \t]+/,
  name: /^(?!-)[\p{L}\p{N}_.\- \t\ufffd]*$/u, // lenient, because other programs share the file
  assignment: /^(?:export\s|[A-Za-z_]\w*\s*(?:=|:\s))/,
  quotedAssignment: /\n[ \t]*(?:export[ \t]+)?[A-Za-z_]\w*=/,
  mention: /(?:^|[^$\w{])(MPREG_\w+)/g,

  // The parts of a word. In single quotes, \' is an apostrophe unless it ends the line, as in 'C:\data\'.
  single: /'((?:[^'\\]|\\'(?![^\S\n]*(?:[\n#]|$))|\\(?!'(?![^\S\n]*(?:[\n#]|$))))*)'/y,
  double: /"((?:[^"\\]|\\[^])*)"/y,
  bare: /((?:\\[^]|[^ \t\n"'#;])+)/y,
  wordEnd: /;|(?=[\s#]|$)/y,
};

const noAssignment = "is not a NAME=value assignment";
const openQuote = "has an unterminated quote";

/** A statement cannot be parsed. That matters only if it names one of mpreg's variables. */
class InvalidLine extends Error {}

/** Splits a file into assignments. */
class DotenvParser {
  readonly #text: string;
  readonly #file: Dotenv = { values: new Map(), errors: new Map() };
  readonly #incomplete: Incomplete = new Map();
  readonly #expander: Expander;
  readonly #ignored: string[] = []; // variables on lines that set nothing
  #position = 0;
  #name = ""; // of the current statement
  #start = 0; // of the current statement

  constructor(text: string, environment: Variables) {
    this.#text = text;
    this.#expander = new Expander(this.#file.values, this.#incomplete, environment);
  }

  parse(): Dotenv {
    while (this.#take(dotenvSyntax.blank) !== undefined && this.#position < this.#text.length) {
      try {
        this.#statement();
      } catch (error) {
        if (!(error instanceof InvalidLine)) throw error;
        this.#skipInvalid(error.message);
      }
    }
    const { values, errors } = this.#file;
    for (const [name, { line, problem }] of this.#incomplete) {
      if (!errors.has(name)) errors.set(name, `line ${line} ${problem}`);
    }
    for (const [name, value] of values) {
      if (value.includes("\ufffd") && !errors.has(name)) errors.set(name, "its value is not valid UTF-8; save the file as UTF-8");
    }
    for (const name of this.#ignored) {
      if (!values.has(name) && !errors.has(name)) errors.set(name, `its line ${noAssignment}`);
    }
    return this.#file;
  }

  /** Consumes the text that matches at the current position, and returns it or the pattern's group. */
  #take(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#position;
    const match = pattern.exec(this.#text);
    if (!match) return undefined;
    this.#position = pattern.lastIndex;
    return match[1] ?? match[0];
  }

  #lineAt(position: number): string {
    const end = this.#text.indexOf("\n", position);
    return this.#text.slice(position, end < 0 ? undefined : end);
  }

  /** Resumes after the statement's first line, so that a stray quote does not hide the following lines. */
  #skipInvalid(problem: string): void {
    const source = this.#lineAt(this.#start);
    this.#position = this.#start + source.length;
    if (source.startsWith("//")) return; // meant as a comment
    for (const [, name = ""] of source.matchAll(dotenvSyntax.mention)) {
      if (!this.#file.errors.has(name)) this.#file.errors.set(name, `line ${lineNumber(this.#text, this.#start)} ${problem}`);
    }
  }

  #statement(): void {
    const first = this.#text.slice(this.#text.lastIndexOf("\n", this.#position) + 1, this.#position).trim() === "";
    const line = this.#lineAt(this.#position);
    const [head = "", value] = line.replace(dotenvSyntax.export, "").split(/[=:]([^]*)/);
    const named = value !== undefined && dotenvSyntax.name.test(head.trim());
    const last = this.#position + line.length === this.#text.length;
    const bare = value === undefined && dotenvSyntax.name.test(head) && (last || (first && !head.trim().includes(" ")));
    if (!first && !named && !bare) { // as in A="1" 2
      this.#file.values.delete(this.#name);
      throw new InvalidLine(this.#spansAssignments() ? openQuote : noAssignment);
    }
    this.#start = this.#position;
    const words = head.trim().split(/\s+/);
    // As in "setenv NAME=value" or "NAME value".
    if (words.length > 1 && (bare || named)) this.#ignored.push(...words.filter((word) => word.startsWith("MPREG_")));
    if (bare) { // in Docker, a name without a value defers to the environment
      this.#position += line.length;
      return;
    }
    if (!named) throw new InvalidLine(noAssignment);
    this.#position += line.length - value.length;
    this.#assign(words);
  }

  #assign(words: string[]): void {
    this.#name = words.at(-1) ?? "";
    let value: string;
    let problem: string | undefined;
    try {
      value = this.#value();
    } finally {
      problem = this.#expander.takeProblem();
    }
    if (words.length > 1) return;
    if (value.length > maxDotenvValue) throw new InvalidLine(`expands to more than ${maxDotenvValue} bytes`);
    this.#file.values.set(this.#name, value);
    if (problem) this.#incomplete.set(this.#name, { line: lineNumber(this.#text, this.#start), problem });
    else this.#incomplete.delete(this.#name);
  }

  #value(): string {
    const spaced = this.#take(dotenvSyntax.space);
    const next = this.#text[this.#position];
    if (next === '"' || next === "'") return this.#word();
    if (spaced && next === "#") {
      this.#position += this.#lineAt(this.#position).length;
      return "";
    }
    return this.#expander.expand(this.#unquoted(), plainEscapes);
  }

  /** Reads up to a comment or the end of the line. A backslash continues it, unless it ends a Windows path. */
  #unquoted(): string {
    let whole = "";
    for (;;) {
      const line = this.#lineAt(this.#position);
      this.#position += line.length;
      const code = line.replace(/(\s)#[^]*/, "$1");
      const following = this.#lineAt(this.#position + 1).trim();
      if (!code.endsWith("\\") || following === "" || following.startsWith("#") || dotenvSyntax.assignment.test(following)) {
        return (whole + code).trimEnd();
      }
      whole += code.slice(0, -1);
      this.#position++;
      this.#take(dotenvSyntax.space);
    }
  }

  /** Joins quoted and unquoted parts up to the next white space, as a shell does. */
  #word(): string {
    let word = this.#part();
    if (word === undefined) throw new InvalidLine(openQuote);
    while (this.#take(dotenvSyntax.wordEnd) === undefined) {
      const part = this.#part();
      if (part === undefined && this.#spansAssignments()) throw new InvalidLine(openQuote); // as after A="C:\data\"
      word += part ?? this.#text.charAt(this.#position++); // as in "node"'s
    }
    return word;
  }

  /** Returns undefined for an unterminated quote. */
  #part(): string | undefined {
    const single = this.#take(dotenvSyntax.single);
    if (single !== undefined) return single.replaceAll("\\'", "'");
    const double = this.#take(dotenvSyntax.double);
    if (double !== undefined) return this.#expander.expand(double, quotedEscapes);
    const bare = this.#take(dotenvSyntax.bare);
    return bare === undefined ? undefined : this.#expander.expand(bare, bareEscapes);
  }

  #spansAssignments(): boolean {
    return dotenvSyntax.quotedAssignment.test(this.#text.slice(this.#start, this.#position));
  }
}
