import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { test } from "node:test";
import { served } from "../clients/served.js";
import { until } from "../support/eventually.js";

test("beside programs that keep writing", async (t) => {
  const { client, volume, run } = await served(t);
  const outside = (script: string) => execFileSync("sh", ["-ec", script], { cwd: volume });

  await t.test("a file that keeps growing differs from its snapshot", async () => {
    outside("mkdir g; echo begun >g/log");
    await client.snapshots.create("g", "g");
    const writer = spawn("sh", ["-c", "exec timeout 60 sh -c 'while echo line; do :; done' >>g/log"], { cwd: volume });
    t.after(() => writer.kill());
    await until(async () => (await client.stat("g/log")).sizeBytes > 6n);
    const { code, stdout } = await run("diff", "g", "--from", "g");
    writer.kill();
    assert.deepEqual([code, stdout], [0, "M log\n"]);
  });
});
