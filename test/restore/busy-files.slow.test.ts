import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { test } from "node:test";
import { served } from "../clients/served.js";
import { until } from "../support/eventually.js";

test("beside programs that keep writing", async (t) => {
  const { client, volume, run, text } = await served(t);
  const outside = (script: string) => execFileSync("sh", ["-ec", script], { cwd: volume });

  await t.test("a database that goes back without its log is told of that", async () => {
    outside("mkdir db; echo old >db/app.db; echo old >db/app.db-wal; echo other >db/other.db");
    await client.snapshots.create("db", "db");
    const restore = async (...args: string[]) => (await run("restore", ...args, "--snapshot", "db")).stderr;
    const WARNING = /db\/app.db-wal stays as it is now/;
    assert.doesNotMatch(await restore("db/app.db"), WARNING);
    outside("echo newer >db/app.db-wal");
    assert.match(await restore("db/app.db"), WARNING);
    assert.match(await restore("db", "--tree", "--include", "*.db"), WARNING);
    assert.match(await restore("db/other.db", "--to", "db/app.db"), WARNING);
    assert.match((await run("rollback", "db/app.db", "1")).stderr, WARNING);
    assert.doesNotMatch(await restore("db", "--tree", "--include", "app.db*"), WARNING);
    assert.equal(await text("db/app.db-wal"), "old\n");
  });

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
