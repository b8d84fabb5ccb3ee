import assert from "node:assert/strict";
import { codes, MpregError } from "../mpreg.mjs";
import { test } from "./support.mjs";

test("an outage differs from a missing record", () => {
  const lost = { code: codes.notFound, details: { lost: true } };
  for (const [code, details, want] of [
    [codes.unavailable, {}, true],
    [codes.notFound, { lost: true }, true],
    [codes.notFound, { joining: true }, true],
    [codes.notFound, { cause: { code: codes.notFound, details: { cause: lost } } }, true],
    [codes.notFound, {}, false],
    [codes.notFound, { cause: "a typo" }, false],
    [codes.failed, { cause: lost }, false],
  ]) {
    assert.equal(new MpregError(code, "failed", details).unavailable, want, JSON.stringify([code, details]));
  }
});
