// Functions that the worker tests run in threads.
import { Busy } from "../mpreg.mjs";

export function inThread(what) {
  if (what === "spin") for (;;);
  if (what === "exit") process.exit(3);
  if (what === "busy") throw new Busy();
  if (what === "throw") throw new RangeError("out of range");
  return [what, this.shard];
}
