// Bundles an application with each bundler's default settings, for browsers and for Node.js, and prints all
// warnings. TestJavaScriptBundles runs it in a directory where the packed client is installed.
import { copyFileSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { promisify } from "node:util";
import * as esbuild from "esbuild";
import * as vite from "vite";
import webpack from "webpack";

// Bundlers suppress some warnings about node_modules, so the application also imports a copy of the client.
copyFileSync("node_modules/mpreg/mpreg.mjs", "copy.mjs");
writeFileSync("index.html", '<script type="module" src="./app.js"></script>');
writeFileSync("app.js", `
  import { Cluster } from "mpreg";
  import { Cluster as Copy } from "./copy.mjs";
  for (const cluster of [new Cluster(globalThis.nodeURL), new Copy(globalThis.nodeURL)]) {
    cluster.call("echo", 2n ** 64n).catch(String).then((result) => {
      cluster.close();
      (globalThis.report ?? console.log)(String(result));
    });
  }`);

const customLogger = { ...vite.createLogger("error"), warn: console.log, warnOnce: console.log };
for (const target of ["browser", "node"]) {
  const extension = target === "node" ? "cjs" : "js";
  const built = await esbuild.build({ entryPoints: ["app.js"], bundle: true, platform: target, outfile: `dist/esbuild-${target}.${extension}` });
  for (const { text } of built.warnings) console.log(text);

  const stats = await promisify(webpack)({
    mode: "production", entry: "./app.js", target: target === "node" ? "node" : "web",
    optimization: { minimize: target === "browser" }, // which takes most of the time
    output: { path: resolve("dist"), filename: `webpack-${target}.${extension}` },
  });
  for (const { message } of [...stats.compilation.errors, ...stats.compilation.warnings]) console.log(message);

  await vite.build({
    customLogger, logLevel: "warn", ssr: { noExternal: true },
    build: { ssr: target === "node" && "app.js", emptyOutDir: false, rolldownOptions: { output: { entryFileNames: `vite-${target}.js` } } },
  });
}
