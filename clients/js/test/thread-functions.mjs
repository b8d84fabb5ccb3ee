// Functions that threads.test.mjs runs in threads.
import { Cluster, MpregError } from "../mpreg.mjs";

class Account {
  #id = 1;

  toJSON() { return { id: this.#id }; }
}

export function value(what) {
  this.signal.throwIfAborted();
  if (what === "details") throw new MpregError(2001, "no", { account: new Account() });
  if (what === "unsendable") return new URLSearchParams("a=1");
  return { url: new URL("http://a/b"), account: new Account(), method() {}, bytes: Buffer.from("hi"), big: 2n ** 60n };
}

class QuotaError extends Error {}

export function fail(what) {
  throw {
    builtin: new RangeError("too far"),
    subclass: new QuotaError("used up"),
    silent: new QuotaError(),
    named: new DOMException("too late", "TimeoutError"),
    plain: new Error("no luck"),
    coded: new MpregError(2001, "sold out"),
    text: "only text",
  }[what];
}

const secret = { code: 2005, details: { token: "s3cret" }, data: "s3cret", cause: new Error("s3cret") };

export async function reject(what) {
  const copy = await import("../mpreg.mjs?copy");
  class SoldOut extends MpregError {
    name = "SoldOut";
  }
  throw {
    library: Object.assign(new Error("no"), secret),
    object: { ...secret, message: "no" },
    namesake: Object.assign(new Error("no"), secret, { name: "MpregError" }),
    subclass: new SoldOut(2001, "no", { tray: 2 }),
    copy: new copy.MpregError(2001, "no", { tray: 2 }),
    busy: new copy.Busy("no"),
  }[what];
}

export async function* rejectLater(what) {
  yield 1;
  await reject(what);
}

export function* count(n) {
  for (let i = 0; i < n; i++) yield i;
  if (n === 1) throw new MpregError(2002, "late");
}

/** Offers a module from a thread, and reports whether that went ahead without loading it. */
export function nested(url) {
  return new Cluster(url, { log() {} }).offer({ missing: { module: import.meta.url } }).ready.then(() => true);
}

export async function size(chunks) {
  let total = 0;
  for await (const chunk of chunks) total += chunk.length;
  return total;
}

export async function* twice(numbers) {
  for await (const n of numbers) yield 2 * n;
}
