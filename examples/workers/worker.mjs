// A worker that registers the function list with the node that started it.
import { Cluster } from "../../clients/js/mpreg.mjs"; // or "mpreg", after npm install ./clients/js

// list joins words as people do: "a, b, and c".
function list(words, { language = "en" } = {}) {
  if (!Array.isArray(words)) throw new Error("list takes an array of words");
  return new Intl.ListFormat(language).format(words);
}

new Cluster().offer({ list: { run: list, locs: ["node"], idempotent: true } });
