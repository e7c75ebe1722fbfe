import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { IncidentKind, type SafefileClient } from "@safefile/client";
import { listOf, noise } from "../../history/packs/fixture.js";
import { Cleanup } from "../../support/cleanup.js";
import { jsonLines, safefile } from "../../support/cli.js";
import { until } from "../../support/eventually.js";
import { startReplica } from "../../support/replica.js";
import { connect, startWorld } from "../../support/world.js";
import { flip, stored } from "./store.js";

const WAIT_MS = 60_000;
const hasIncident = async (client: SafefileClient): Promise<boolean> =>
  (await listOf(client.incidents())).some(({ kind }) => kind === IncidentKind.CORRUPTION);

test("safefile verify reports, repairs, and its advice for a damaged live file works", async (t) => {
  const { client, volume, replica } = await startWorld(Cleanup.of(t));
  const run = (...args: string[]) => safefile(args, { address: replica.address });
  await client.write("a b", noise(1, 100_000));
  flip(stored(volume, "objects/*/*")[0]!, 9);
  const dry = await run("--json", "verify", "--dry-run");
  assert.partialDeepStrictEqual(jsonLines(dry.stdout), [{ problem: "corrupt", path: "a b" }, { damaged: 1 }]);
  assert.deepEqual([dry.code, await hasIncident(client)], [1, false]);
  const { code, stdout, stderr } = await run("--progress", "verify");
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^repaired {2}'a b' {2}revision 1 .*\nverified 1 revision, .*1 repaired, 0 damaged/);
  assert.match(stderr, /100%/);
  await until(() => hasIncident(client), WAIT_MS);
  assert((await listOf(client.incidents())).some(({ message }) => message.startsWith("a b: ")));

  execFileSync("touch", ["-r", "a b", "times"], { cwd: volume });
  flip(`${volume}/a b`, 9);
  execFileSync("touch", ["-r", "times", "a b"], { cwd: volume });
  assert.match((await run("verify", "a b")).stdout, /^corrupt .*The live file is damaged/);
  await client.rollback("a b", 1);
  assert.match((await run("verify")).stdout, /: no damage\n$/);

  await assert.rejects(listOf(client.verifyStore({ path: "a" })), { reason: "PATH_NOT_FOUND" });
  for (const wrong of [{ bytesPerSecond: -1 }, { resume: true, path: "a b" }, { resume: true, dryRun: true }])
    await assert.rejects(listOf(client.verifyStore(wrong)), { reason: "ARGUMENT_INVALID" });
});

test("a verification that was stopped goes on in another replica, with its earlier findings", async (t) => {
  const { cleanup, client, volume, replica, redis } = await startWorld(Cleanup.of(t), {
    SAFEFILE_JOURNAL_GROW_BYTES: "65536",
  });
  for (const seed of [1, 2]) await client.write("a", noise(seed, 70_000));
  await client.transaction(
    Array.from({ length: 200 }, (_, at) => ({ path: `f${at}`, action: "write", data: Buffer.of(1) })),
  );
  const [object] = stored(volume, "objects/*/*");
  const sound = flip(object!, 9);
  // At this rate the live files take 13 s. Each has one byte, so the count of bytes shows when they are reached.
  let isFound = false;
  let bytes = 0n;
  for await (const { event } of client.verifyStore({ bytesPerSecond: 500_000 })) {
    isFound ||= event.case === "finding";
    if (event.case !== "progress" || !isFound) continue;
    if (bytes > 0n && event.value.bytesDone > bytes) break;
    if (bytes === 0n) await assert.rejects(listOf(client.verifyStore()), { reason: "LIMIT_EXCEEDED" });
    bytes = event.value.bytesDone;
  }
  await until(() => JSON.parse(readFileSync(`${volume}/.safefile/verification`, "utf8")).holder === undefined, WAIT_MS);
  await replica.kill();
  // A run that read the object again would find nothing.
  writeFileSync(object!, sound);
  const other = connect(cleanup, await startReplica({ cleanup, volume, redis: [redis.url] })).client;
  const resume = async () => (await listOf(other.verifyStore({ resume: true }))).map(({ event }) => event.value);
  assert.partialDeepStrictEqual(await resume(), [{ path: "a" }, { resumed: true, damaged: 1n, revisions: 202n }]);
  assert.partialDeepStrictEqual(await resume(), [{ resumed: false, findings: 0n, revisions: 202n }]);
});

test("a replica verifies by itself, gives way to a caller, and a slow verification does not hold up its end", async (t) => {
  const { client, volume, replica } = await startWorld(Cleanup.of(t), { SAFEFILE_VERIFY_MS: "100" });
  await client.write("a", noise(1, 100_000));
  const [object] = stored(volume, "objects/*/*");
  rmSync(object!);
  await until(() => hasIncident(client), WAIT_MS);
  assert(existsSync(object!));
  const slow = client.verifyStore({ bytesPerSecond: 1 });
  await slow.next();
  const ended = assert.rejects(listOf(slow));
  assert.equal((await replica.stop()).code, 0);
  await ended;
});
