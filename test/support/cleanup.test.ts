import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import test from "node:test";
import { Cleanup } from "./cleanup.js";

test("the last thing started ends first, and one failure does not keep the others from ending", async () => {
  const cleanup = new Cleanup();
  const ended: string[] = [];
  cleanup.defer(() => ended.push("volume"));
  cleanup.defer(async () => {
    throw new Error("redis");
  });
  cleanup.defer(async () => ended.push("replica"));
  await assert.rejects(cleanup.end(), { message: "redis" });
  assert.deepEqual(ended, ["replica", "volume"]);
  await cleanup.end();
  assert.equal(ended.length, 2, "ending twice ends nothing twice");
});

test("an interrupted test ends all that it has started, in reverse order, before its process exits", () => {
  const program = `
    import { setImmediate } from "node:timers/promises";
    import { Cleanup } from "${new URL("./cleanup.js", import.meta.url)}";
    for (const name of ["mount", "replica"]) new Cleanup().defer(() => setImmediate(name).then(console.log));
    setInterval(() => undefined, 1000);
    process.kill(process.pid, "SIGINT");`;
  const options = { env: { NODE_TEST_CONTEXT: "child" }, encoding: "utf8" } as const;
  const { status, stdout } = spawnSync(process.execPath, ["--input-type=module", "-e", program], options);
  assert.deepEqual([status, stdout], [130, "replica\nmount\n"]);
});
