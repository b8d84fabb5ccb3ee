// Frameworks such as Vue wrap the objects in their state in proxies. A method then gets the proxy as its `this`,
// which has no #private fields, and whose other fields are proxies too.

const original = Symbol("original");

/** Lets unwrap find an object. The way there is a function, because a proxy would wrap a reference. */
export function allowProxies(object: object): void {
  Object.defineProperty(object, original, { value: () => object, configurable: true });
}

/** Returns the object behind any proxies, or the one that it inherits from. */
export function unwrap<T extends object>(object: T): T {
  return (object as { [original]?: () => T })[original]?.() ?? object;
}

/** Makes fields read-only, because some frameworks, such as Valtio, store their proxies in the original object. */
export function pinFields<T extends object>(object: T, ...names: (keyof T)[]): void {
  for (const name of names) Object.defineProperty(object, name, { writable: false });
}
