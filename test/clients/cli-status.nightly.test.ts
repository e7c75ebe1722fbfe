import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { SafefileClient } from "@safefile/client";
import { VERSION } from "../../services/model/version.js";
import { Cleanup } from "../support/cleanup.js";
import { exitsWith, jsonLines, safefile, tempDir } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { Guarded } from "../system/guarded.js";
import { served } from "./served.js";

test("health tells an absent, a starting and a serving replica apart, and --wait waits for it", async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis, dir] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup }), tempDir(cleanup)]);
  const socket = path.join(dir, "health");
  const address = `unix:${socket}`;
  const waiting = safefile(["health", "--wait", "--timeout", "100s", "--json"], { address });
  await exitsWith(5, ["health", "--wait", "--timeout", "2s"], { address });

  // A replica listens before it has Redis, and serves only afterwards.
  process.kill(redis.pid, "SIGSTOP");
  const starting = startReplica({ cleanup, volume, redis: [redis.url], config: { healthListen: address } });
  while (!existsSync(socket)) await Promise.race([sleep(20), starting]);
  const early = await safefile(["health"], { address });
  process.kill(redis.pid, "SIGCONT");
  const replica = await starting;
  assert.equal(early.code, 5);
  assert.match(early.stderr, /is not serving: it starts/);

  assert.deepEqual(JSON.parse((await waiting).stdout), {
    address,
    status: "serving",
    takesChanges: true,
    storeReads: true,
  });
  assert.deepEqual(await safefile(["health"], replica), {
    code: 0,
    stdout: `${replica.address} is serving\n`,
    stderr: "",
  });
});

test("--timeout ends calls and transfers at a replica that has stopped", async (t) => {
  const { replica, run } = await served(t);
  replica.signal("SIGSTOP");
  for (const args of [["health"], ["rebuild-index"], ["cat", "a"], ["put", "-", "a"], ["lock", "a"], ["rm", "a"]]) {
    const beginMs = performance.now();
    const { code, stderr } = await run(...args, "--timeout", "200ms", "--json");
    assert.ok(performance.now() - beginMs < 30_000, `${args} waited for its default deadline`);
    const { error } = JSON.parse(stderr);
    assert.equal(error.code, "DEADLINE_EXCEEDED", stderr);
    assert.equal(code, error.outcome === "UNKNOWN" ? 6 : 5);
    assert.match(error.advice, code === 6 ? /--request-id/ : /--timeout/);
  }
});

test("with --json a usage error is one document, wherever the option stands", async (t) => {
  const address = `unix:${await tempDir(Cleanup.of(t))}/none`;
  for (const [args, message] of [
    [["--json"], /^missing command/],
    [["--json", "lgo"], /^unknown command 'lgo'/],
    [["log", "--json"], /^missing required argument 'path'/],
    [["log", "a", "--limit", "0", "--json"], /Give a number from 1/],
    [["--timeout", "soon", "ls", "--json"], /Give a duration/],
  ] as const) {
    const { code, stdout, stderr } = await safefile(args, { address });
    const { error } = JSON.parse(stderr);
    assert.deepEqual([code, error.exitCode, stdout], [2, 2, ""]);
    assert.match(error.message, message);
  }
  assert.match((await safefile(["mv", "--", "--json"], { address })).stderr, /^error: missing required/);
});

test("log --limit shows the newest revisions with their callers, and labels cannot forge a line", async (t) => {
  const cleanup = Cleanup.of(t);
  const { address } = await (
    await Guarded.prepare(cleanup, "permit (principal, action, resource);", { ci: [] })
  ).start();
  using client = new SafefileClient({ address, token: "ci" });
  for (const why of ["one", "two", "x\nr9\u001b[2J"]) await client.write("a", Buffer.from(why), { labels: { why } });
  const env = { SAFEFILE_TOKEN_FILE: path.join(await tempDir(cleanup), "token") };
  await writeFile(env.SAFEFILE_TOKEN_FILE, "ci");
  const { stdout } = await safefile(["log", "a", "--limit", "2"], { address, env });
  assert.match(stdout, /^r3 .* by token:ci why=\$'x\\x0ar9\\x1b\[2J'\nr2 .* by token:ci why=two\n$/);
  const all = jsonLines((await safefile(["log", "a", "-n", "5000", "--json"], { address, env })).stdout);
  assert.deepEqual(
    all.map(({ identity }) => identity),
    ["token:ci", "token:ci", "token:ci"],
  );
});

test("version shows that of the replica, and that of the command even without a replica", async (t) => {
  const { replica, address, run } = await served(t);
  assert.equal((await run("version")).stdout, `client ${VERSION}\nserver ${VERSION} at ${address}\n`);
  await replica.kill();
  const alone = await run("version", "--json");
  assert.deepEqual([alone.code, JSON.parse(alone.stdout)], [5, { client: VERSION, server: null }]);
  assert.deepEqual(await run("version", "--client"), { code: 0, stdout: `client ${VERSION}\n`, stderr: "" });
});

test("status does not report a lack of a schedule for a tree below a scheduled one", async (t) => {
  const { address, run } = await served(t);
  using client = new SafefileClient({ address });
  await client.write("share/a/file", Buffer.from("a"));
  await client.captures.run("share/a");
  assert.match((await run("status", "share/a")).stdout, /no schedule/);
  assert.equal((await run("capture", "share", "--every", "1h")).code, 0);
  const { stdout } = await run("status", "share/a");
  assert.match(stdout, /share: .*every 1/);
  assert.doesNotMatch(stdout, /no schedule/);
});
