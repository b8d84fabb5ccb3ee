// Calls a node through openapi-fetch, with the types that openapi-typescript generates into api.ts.
import createClient from "openapi-fetch";
import type { paths } from "./api.js";

declare const process: { argv: string[] };
const { POST, PUT } = createClient<paths>({ baseUrl: process.argv[2] });

const sum: number | undefined = (await POST("/call/add", { body: [1, 2], params: { query: { timeout: "10s", key: "k" } } })).data;
console.log("add", sum);
console.log("third", (await POST("/call/third", { body: [1] })).data);
console.log("grow", (await POST("/call/grow", { body: [100, { rate: 0.5, years: 2 }] })).data);
console.log("years", (await POST("/call/years", { body: { years: 4 } })).data);
console.log("keys", (await POST("/call/keys", { body: { a: 1, b: "two" } })).data);
console.log("join", (await POST("/call/join", { body: [2, "a", "b"] })).data);
console.log("place", (await POST("/call/place", { body: { id: 7, labels: { a: 1 }, extra: [true] } })).data?.id);
console.log("tenant", (await POST("/call/tenant", { params: { query: { header: ["tenant:acme"] } } })).data);
const stored = await PUT("/call/store", { params: { query: { arg: ["f"] } }, body: "text", bodySerializer: (body) => body });
console.log("store", stored.data);
console.log((await POST("/call/a%2Fb")).data);
console.log((await POST("/call/50%20%7Boff%7D")).data);
const { error, response } = await POST("/call/fail");
console.log("fail", response.status, error?.error.code, error?.error.details.executed);

const { data } = await POST("/run", {
  body: {
    refs: "explicit",
    cmds: [
      { name: "start", fun: "add", args: [40, 60] },
      { name: "end", fun: "grow", args: [null], refs: { "/args/0": ["start"] }, kwargs: { rate: 0.5, years: 2 } },
    ],
  },
});
console.log("run", data && "end" in data ? data.end : undefined);

// @ts-expect-error The arguments are typed.
export const mistyped: paths["/call/add"]["post"]["requestBody"]["content"]["application/json"] = [1, "two"];

// Results have any name and type.
export const results: typeof data = { end: 200 };
