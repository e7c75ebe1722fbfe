import assert from "node:assert/strict";
import { test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

test("a restore without a point names asOf, before it calls", async (t) => {
  const client = new SafefileClient({ address: `unix:${await tempDir(Cleanup.of(t))}/none` });
  t.after(() => client.close());
  for (const options of [{ snapshot: "monday" }, { asOf: "monday" }, { asOf: {} }])
    await assert.rejects(async () => client.runRestore("a", options as never), /asOf must be given/);
});

test("a call that would use the live files refuses a point under a name that it does not take", async (t) => {
  const client = new SafefileClient({ address: `unix:${await tempDir(Cleanup.of(t))}/none` });
  t.after(() => client.close());
  for (const key of ["asOf", "asOfSnapshot", "asOfTime", "as_of_operation", "snapshot", "point"]) {
    const options = { [key]: "monday" } as never;
    const refusal = new RegExp(`^TypeError: ${key} (is not an option|must be given)`);
    for (const call of ["exportTree", "stat", "read", "readText", "download", "diff", "undelete"] as const)
      await assert.rejects(client[call]("a", options), refusal);
    await assert.rejects(client.list("a", options).next(), refusal);
    assert.throws(() => client.history.diff("a", options), refusal);
  }
});
