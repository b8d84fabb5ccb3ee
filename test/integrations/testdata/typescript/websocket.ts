// Calls a node through the websocket client, with the types that openapi-typescript generates into api.ts.
import { Cluster, Keywords } from "./mpreg.mjs";
import type { components, paths } from "./api.js";

declare const process: { argv: string[] };
const cluster = new Cluster<paths>(process.argv[2]);

const sum: number = await cluster.with({ timeout: 60_000 }).call("add", 1, 2n);
type Order = components["schemas"]["Order"];
const order: Order = await cluster.call("place", { id: 7, due: new Date(), lines: [{ rate: 1 }] as const });
console.log(
  sum,
  await cluster.call("grow", 100, { rate: 0.5, years: 2 }),
  await cluster.call("grow", 100, new Keywords({ rate: 0.5, years: 2 })),
  await cluster.call("years", new Keywords({ years: 4 })),
  order.id,
);
console.log(
  await cluster.call("store", "f", new TextEncoder().encode("text")),
  await cluster.call("store", "f", new Blob(["blob"])),
  await cluster.call("a/b"),
  await cluster.call("50 {off}"),
);
for await (const item of cluster.stream("add", 1, 2)) console.log(item.toFixed());

const request = cluster.request();
const end = request.add("grow", request.add("add", 40, 60), { rate: 0.5, years: request.add("add", 1, 1) });
console.log((await request.run())(end));
cluster.close();

// The rest is only compiled.

export async function accepted(numbers: AsyncIterable<number>, body: ReadableStream<Uint8Array>) {
  const saved: Order = await cluster.call("place", order);
  await cluster.call("place", { ...saved, next: saved });
  await cluster.call("grow", 100);
  await cluster.call("ping");
  await cluster.call("mixed", "v2", true);
  await cluster.call("sum", numbers);
  await cluster.call("sum", [1, 2].values());
  await cluster.call("sum", [1, 2]);
  await cluster.call("store", "f", body);
  await cluster.call("size", body);
  await cluster.call("size", new Blob([]));
  await cluster.call("search", "go");
  await cluster.call("search", "go", 3);
  await cluster.call("search", "go", new Keywords({ limit: 3 }));
  await cluster.call("search", new Keywords({ text: "go" }));
  await cluster.call("rank", "go", 3, new Keywords({ by: true }));
  await cluster.call("rank", new Keywords({ text: "go", by: true }));
  await cluster.call("crop", "go", new Keywords({ width: 3 }));
  await cluster.call("crop", "go", 3, new Keywords({ limit: 3 }));
  await cluster.call("undeclared", 1, "two", new Keywords({ three: 3 }));
  await cluster.call("same", { any: ["value"] });
  const list: number[] = await cluster.call("count", 3);
  for await (const item of cluster.stream("count", 3)) list.push(item);
}

export function left(error: components["schemas"]["RegisteredError"]): number | undefined {
  return error.code === 4002 ? error.details.data?.left : undefined;
}

export async function rejected(words: AsyncIterable<string>) {
  // @ts-expect-error The name is misspelled.
  await cluster.call("ad", 1, 2);
  // @ts-expect-error So it is in a view.
  cluster.with({ at: "v1" }).stream("cuont", 3);
  // @ts-expect-error So it is in a call graph.
  cluster.request().add("ad", 1, 2);
  // @ts-expect-error An argument has the wrong type.
  await cluster.call("add", 1, "two");
  // @ts-expect-error So it has in a call graph.
  cluster.request().addAt("v1", "add", 1, "two");
  // @ts-expect-error An argument is missing.
  await cluster.call("add", 1);
  // @ts-expect-error So it is for a worker's function.
  await cluster.call("search");
  // @ts-expect-error A required keyword is missing.
  await cluster.call("rank", "go", 3);
  // @ts-expect-error So it is beside another one.
  await cluster.call("rank", "go", new Keywords({ limit: 3 }));
  // @ts-expect-error A required parameter is passed in neither way.
  await cluster.call("crop", "go", new Keywords({ limit: 3 }));
  // @ts-expect-error There is one argument too many.
  await cluster.call("add", 1, 2, 3);
  // @ts-expect-error The function has no parameters.
  await cluster.call("ping", 1);
  // @ts-expect-error A required field is missing.
  await cluster.call("place", { note: "no id" });
  // @ts-expect-error A field is misspelled.
  await cluster.call("grow", 100, { rate: 0.5, yaers: 2 });
  // @ts-expect-error A keyword is misspelled.
  await cluster.call("years", new Keywords({ rate: 0.5, yaers: 2 }));
  // @ts-expect-error A keyword has the wrong type.
  await cluster.call("search", "go", new Keywords({ limit: "3" }));
  // @ts-expect-error The function takes no input stream.
  await cluster.call("add", words, 2);
  // @ts-expect-error The items have the wrong type.
  await cluster.call("sum", words);
  // @ts-expect-error The result is a number.
  const text: string = await cluster.call("add", 1, 2);
  return text;
}

// A client without types takes any name and arguments, and its result has the type that the program states.
export async function untyped(name: string, args: unknown[]) {
  const plain: Cluster = cluster;
  const stated: string[] = [await plain.call<string>(name, ...args), await plain.call("echo", new Keywords({ a: 1 }))];
  for await (const item of plain.stream<string>(name)) stated.push(item);
}

export class Logging extends Cluster {
  override call<T>(fun: string, ...args: unknown[]): Promise<T> {
    console.log(fun);
    return super.call<T>(fun, ...args);
  }
}
