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
