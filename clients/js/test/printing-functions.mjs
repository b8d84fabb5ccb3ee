import { format, inspect } from "node:util";

/** Returns a value in every form in which a program may log it. */
export function forms(value) {
  return [value, { nested: [value] }].flatMap((shown) => [
    inspect(shown),
    inspect(shown, { depth: null, showHidden: true, getters: true }),
    format("%s %o %O %j", shown, shown, shown, shown),
    JSON.stringify(shown),
  ]).join("\n");
}

export function print() {
  const { headers, caller } = { ...this };
  return { text: forms(this), headers, caller };
}
