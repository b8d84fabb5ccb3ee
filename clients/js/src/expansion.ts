// Replaces the escapes and references in a value of a .env file.

export type Variables = Record<string, string | undefined>;

/** The variables of a file whose value lacks that of an unset variable. */
export type Incomplete = Map<string, { line: number; problem: string }>;

const unsetProblem = "refers to an unset variable; set it, give it a default as in ${NAME:-}, or put a literal $ in single quotes";

// These keep a small file from using unbounded time or memory.
export const maxDotenvValue = 1 << 20;
const maxReferenceDepth = 16;
const maxReferenceLength = 4096;

// What follows a backslash, and its meaning. Other backslashes are literal, except between the parts of a word.
export const plainEscapes: Variables = { $: "$" };
export const quotedEscapes: Variables = { $: "$", "\n": "", "\\": "\\", '"': '"', "`": "`", n: "\n", r: "\r", t: "\t" };
export const bareEscapes: Variables = { "\n": "" };

export class Expander {
  readonly #values: Map<string, string>;
  readonly #incomplete: Incomplete;
  readonly #environment: Map<string, string | undefined>;
  #problem?: string;

  constructor(values: Map<string, string>, incomplete: Incomplete, environment: Variables) {
    this.#values = values;
    this.#incomplete = incomplete;
    this.#environment = new Map(Object.entries(environment));
  }

  /** Describes the first reference since the last call that could not be resolved. */
  takeProblem(): string | undefined {
    const problem = this.#problem;
    this.#problem = undefined;
    return problem;
  }

  expand(text: string, escapes: Variables, depth = 0): string {
    let out = "";
    let rest = text;
    while (out.length <= maxDotenvValue) {
      const start = rest.search(/[\\$][^]/);
      if (start < 0) break;
      out += rest.slice(0, start);
      rest = rest.slice(start);
      const [value, length] = rest.startsWith("$") ? this.#reference(rest, escapes, depth) : [unescaped(rest.charAt(1), escapes), 2];
      out += value;
      rest = rest.slice(length);
    }
    return out + rest;
  }

  /** Returns the value and the length of the reference at the start of text. A $ that starts none is literal. */
  #reference(text: string, escapes: Variables, depth: number): [string, number] {
    const [variable] = /^\$[A-Za-z_]\w*/.exec(text) ?? [];
    if (variable) return [this.#get(variable.slice(1), variable), variable.length];
    const whole = bracedReference(text);
    if (!whole || depth === maxReferenceDepth) return ["$", 1];
    const [, name, colon, operator, argument = ""] = /^\$\{([A-Za-z_]\w*)(?:(:?)([-+?])([^]*))?\}$/.exec(whole) ?? [];
    if (!name) return [whole, whole.length];
    if (!operator) return [this.#get(name, whole), whole.length];
    const value = this.#find(name);
    const isSet = colon ? Boolean(value) : value !== undefined;
    if (operator === (isSet ? "+" : "-")) return [this.expand(argument, escapes, depth + 1), whole.length];
    if (operator === "?" && !isSet) this.#problem ??= `requires variable ${name}, which is not set`;
    else if (operator !== "+") this.#inherit(name);
    return [value ?? "", whole.length];
  }

  #find(name: string): string | undefined {
    return this.#environment.get(name) ?? this.#values.get(name);
  }

  /** Records that the current value includes that of name, if that one lacks the value of an unset variable. */
  #inherit(name: string): void {
    const origin = this.#incomplete.get(name);
    if (origin && this.#environment.get(name) === undefined) this.#problem ??= `depends on line ${origin.line}, which ${unsetProblem}`;
  }

  #get(name: string, reference: string): string {
    this.#inherit(name);
    const value = this.#find(name);
    if (value !== undefined) return value;
    if (/[a-z]/.test(name)) return reference; // it is more likely part of a password
    this.#problem ??= unsetProblem;
    return "";
  }
}

function unescaped(character: string, escapes: Variables): string {
  return escapes[character] ?? (escapes === bareEscapes ? character : `\\${character}`);
}

/** Returns the ${…} at the start of text, with the references that are nested in it. */
function bracedReference(text: string): string | undefined {
  if (!text.startsWith("${")) return undefined;
  let depth = 0;
  for (const brace of text.slice(0, maxReferenceLength).matchAll(/\$\{|\}/g)) {
    depth += brace[0] === "}" ? -1 : 1;
    if (depth === 0) return text.slice(0, brace.index + 1);
  }
  return undefined;
}
