// Parses the .env syntax of docs/reference/configuration.md, so that a client agrees with the node beside it.

export type Variables = Record<string, string | undefined>;

/** Returns the variables that a file sets. It skips other lines, which may be meant for other programs. */
export function parseDotenv(bytes: Uint8Array, environment: Variables): Variables {
  const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? "utf-16le" : "utf-8"; // as PowerShell writes it
  const text = new TextDecoder(encoding).decode(bytes).replace(/\r\n?/g, "\n");
  const values = new Map<string, string>();
  const lookup = (name: string) => values.get(name) ?? environment[name];

  const name = /^[^\S\n]*(?:(?:export|declare -x|typeset -x|set)[ \t]+)?([\w.-]+)[ \t]*[=:]/.source;
  const quoted = /[ \t]*(?=["'])((?:'[^']*'|"(?:\\[^]|[^"\\])*"|[^\s"'#])+)/.source;
  const unquoted = /((?:\\\n(?![ \t]*(?:$|#|export\s|\w+[ \t]*=))|.)*)/.source;
  for (const [, key = "", word, plain = ""] of text.matchAll(new RegExp(`${name}(?:${quoted}|${unquoted})`, "gm"))) {
    values.set(key, word === undefined ? expand(plain.replace(/\\\n[ \t]*/g, "").replace(/\s#.*/, "").trim(), lookup) : unquote(word, lookup));
  }
  return Object.fromEntries(values);
}

type Lookup = (name: string) => string | undefined;

/** Joins the adjacent quoted and unquoted parts of a word, as a shell does. */
function unquote(word: string, lookup: Lookup): string {
  return word.replace(/'([^']*)'|"((?:\\[^]|[^"\\])*)"|[^"']+/g, (plain, single?: string, double?: string) =>
    single ?? (double === undefined ? expand(plain, lookup) : expand(double, lookup, quotedEscapes)));
}

const quotedEscapes: Variables = { n: "\n", r: "\r", t: "\t", '"': '"', "\\": "\\", $: "$", "`": "`", "\n": "" };

/** Replaces escapes, $NAME, ${NAME}, ${NAME:-default} and ${NAME:+other}. */
function expand(text: string, lookup: Lookup, escapes: Variables = { $: "$" }): string {
  const reference = /\\([^])|\$([A-Za-z_]\w*)|\$\{(\w+)(?:(:?)([-+?])((?:\$\{[^}]*\}|[^}])*))?\}/g;
  return text.replace(reference, (whole, ...groups: (string | undefined)[]) => {
    const [escaped, bare, braced, colon, operator, operand = ""] = groups;
    if (escaped !== undefined) return escapes[escaped] ?? whole;
    const name = bare ?? braced ?? "";
    const value = lookup(name);
    const isSet = colon ? Boolean(value) : value !== undefined;
    if (operator === "+") return isSet ? expand(operand, lookup, escapes) : "";
    if (operator === "-" && !isSet) return expand(operand, lookup, escapes);
    return value ?? (/[a-z]/.test(name) ? whole : ""); // in lowercase, it may be part of a password
  });
}
