import assert from "node:assert/strict";
import { test } from "node:test";
import { readSource } from "../../scripts/packages/contents.js";
import { parseWhen } from "../../services/model/when.js";

type Table = { zone: string; now: string; times: Record<string, string | null> }[];

test("the command reads times as the table says, to which the mount's own tests hold the mount", () => {
  for (const { zone, now, times } of JSON.parse(readSource("clients/go/cmd/safefile-mount/times.json")) as Table) {
    process.env.TZ = zone;
    for (const [text, wanted] of Object.entries(times)) {
      const read = () => parseWhen(text, new Date(now)).toISOString();
      if (wanted === null) assert.throws(read, RangeError, text);
      else assert.equal(read(), wanted, text);
    }
  }
});
