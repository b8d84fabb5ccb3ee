// Lints the JavaScript outside clients/js, which has its own configuration and provides the packages.
import { createRequire } from "node:module";

const require = createRequire(new URL("../clients/js/", import.meta.url));
const js = require("@eslint/js");
const globals = require("globals");

const predateTheLinter = [
  "examples/workers/worker.mjs",
  "page/files/{compose,console,dom,form,main,overview,requests,watch,waterfall}.mjs",
  "page/testdata/many.mjs",
  "test/clienttest/testdata/{cluster,connect,prime,shard,threaded,vectors,worker,ws}.mjs",
];

export default [
  { ignores: ["clients/js/", ...predateTheLinter] },
  js.configs.recommended,
  { rules: { eqeqeq: ["error", "smart"], "no-var": "error", "prefer-const": "error" } },
  { files: ["page/**"], languageOptions: { globals: globals.browser } },
  { ignores: ["page/files/**"], languageOptions: { globals: globals.node } },
];
