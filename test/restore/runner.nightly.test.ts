import assert from "node:assert/strict";
import {
  chmodSync,
  chownSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { isReason, RestoreAction, SafefileClient } from "@safefile/client";
import { eachOf } from "../../services/model/async/each.js";
import { RESTORES } from "../jobs/kinds.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import type { Replica } from "../support/replica.js";
import { Guarded } from "../system/guarded.js";
import { assertTree, now, run, start, treeOf, undoOf, watch } from "./jobs.js";

const FILES = Number(process.env.SAFEFILE_TEST_RESTORE_FILES ?? 1_000);
const HOUR_MS = 3_600_000;
const RULES = 'permit (principal in Safefile::Group::"team", action, resource in Safefile::Path::"top");';
const bytes = (text: string) => Buffer.from(text);

async function cluster(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const site = await Guarded.prepare(cleanup, RULES, { amy: ["team"], bob: ["team"] });
  const replica = (more = {}) =>
    site.start({
      heartbeatMs: 200,
      leaseMs: FILES < 10_000 ? 4_000 : 10_000,
      volumeLeaseMs: 0,
      lockTtlMsMax: HOUR_MS,
      ...more,
    });
  const connect = (replicas: readonly Replica[], token = "amy") => {
    const client = new SafefileClient({
      addresses: replicas.map(({ address }) => address),
      token,
      deadlineMs: 600_000,
      retry: { attemptsMax: 50 },
    });
    cleanup.defer(() => client.close());
    return client;
  };
  const at = (name: string) => path.join(site.volume, name);
  return { site, replica, connect, at, text: (name: string) => readFileSync(at(name), "utf8") };
}

/** Copies files of the installed packages. Returns the original of each by its path. */
function plantTree(at: (name: string) => string): Map<string, string> {
  const packages = fileURLToPath(new URL("../../../node_modules", import.meta.url));
  const originals = readdirSync(packages, { recursive: true, withFileTypes: true })
    .flatMap((entry) => (entry.isFile() ? path.join(entry.parentPath, entry.name) : []))
    .filter((file) => statSync(file).size < 256 * 1024);
  const tree = new Map<string, string>();
  for (let number = 0; number < FILES; number++) {
    const original = originals[number % originals.length] as string;
    const name = `top/tree/files/${Math.floor(number / originals.length)}/${path.relative(packages, original)}`;
    mkdirSync(path.dirname(at(name)), { recursive: true });
    copyFileSync(original, at(name));
    chmodSync(at(name), 0o644);
    tree.set(name, original);
  }
  return tree;
}

test(`${FILES} real files go back beside writers and through three kills, and the undo gives all back`, {
  timeout: 300_000 + 60 * FILES,
}, async (t) => {
  const { replica, connect, at, text } = await cluster(t);
  const tree = plantTree(at);
  const names = [...tree.keys()];
  const point = await now();
  // A small job goes slowly, so that the kills meet it at work.
  const replicas = await Promise.all([1, 2, 3, 4].map(() => replica(FILES < 10_000 ? { restoreParallel: 1 } : {})));
  const client = connect(replicas);
  const spoiled = names.map((name) => ({ path: name, data: bytes(`spoiled ${name}`), mode: 0o600 }));
  for await (const { error } of client.writeMany(spoiled)) assert.ifError(error);
  await eachOf(names, 16, async (name, number) => {
    if (number % 50 === 1) await client.remove(name);
    if (number % 50 === 2) await client.write(`${name}.extra`, bytes("extra"));
    if (number % 50 === 3) await client.setAttributes(name, { setXattrs: { kind: bytes("spoiled") } });
    if (number % 50 === 4 && process.geteuid?.() === 0) chownSync(at(name), 12, 34);
  });
  await client.makeDirectory("top/tree/files/empty", { mode: 0o710 });
  const before = await treeOf(at("top/tree/files"));
  // Large files come last. One of these becomes free after each kill, so that each runner has work left.
  const large = names.filter((name) => statSync(tree.get(name) as string).size > 65_536).sort();
  const gates = await Promise.all([0, 1, 2].map((at) => client.locks.acquire(large[at]!, { ttlMs: HOUR_MS })));

  const id = await start(client, {
    path: "top/tree",
    tree: true,
    point,
    deleteExtra: true,
    allowWriters: true,
  });
  const watching = watch(client, id);
  const stop = new AbortController();
  t.after(() => stop.abort());
  const writers = ["top/tree/busy/a", "top/tree/busy/b", "top/beside"].map(async (name) => {
    let count = 0;
    for (; !stop.signal.aborted; await sleep(100), count++) await client.append(name, bytes("x"));
    assert.equal(text(name), "x".repeat(count));
    return count;
  });
  const living = new Map(replicas.map((each) => [each.incarnation, connect([each])]));
  /** The runner may count more files than it has logged. */
  const logged = async () => {
    const views = await Promise.all([...living.values()].map((each) => each.getRestore(id)));
    return Math.min(...views.map(({ progress }) => Number(progress?.filesDone)));
  };
  let loggedBefore = 0;
  for (const [at, gate] of gates.entries()) {
    // A job fails when two runners in a row die without getting further.
    const due = Math.max(loggedBefore + 1, ((at + 1) * FILES) / 5);
    await until(async () => (await client.getRestore(id)).takeovers === at && (await logged()) >= due);
    const { incarnation, progress } = await client.getRestore(id);
    await replicas.find((each) => each.incarnation === incarnation)?.kill();
    t.diagnostic(`killed at ${progress?.filesDone} of ${progress?.filesTotal}`);
    living.delete(incarnation);
    loggedBefore = await logged();
    await client.locks.release(gate.lockId);
  }
  const { state, items, seen } = await watching;
  stop.abort();
  t.diagnostic(`appends meanwhile: ${await Promise.all(writers)}`);
  assert.deepEqual([state, (await client.getRestore(id)).takeovers], ["SUCCEEDED", 3]);
  const pathsOf = (wanted: RestoreAction) =>
    items.flatMap(({ action, path }) => (action === wanted ? path : [])).sort();
  assert.deepEqual(pathsOf(RestoreAction.RESTORED), names.toSorted());
  assert.equal(pathsOf(RestoreAction.DELETED).length, Math.ceil((FILES - 2) / 50));
  assert.ok(seen.some(({ bytesPerSecond, remainingDuration }) => bytesPerSecond > 0 && remainingDuration));
  for (const [name, original] of tree) {
    assert.ok(readFileSync(at(name)).equals(readFileSync(original)), name);
    assert.equal(statSync(at(name)).mode & 0o777, 0o644);
  }

  assert.equal((await run(client, undoOf(id))).state, "SUCCEEDED");
  await assertTree(at("top/tree/files"), before);
});

test("after a drain, a later replica goes on as the starter, with its groups and by the present policies", async (t) => {
  const { site, replica, connect, text } = await cluster(t);
  const first = await replica({ drainMs: 100 });
  const { id, free } = await RESTORES.stuck(connect([first]), site.volume);
  assert.equal((await first.stop()).code, 0);
  await site.write(
    `${RULES} forbid (principal, action == Safefile::Action::"restore", resource in Safefile::Path::"top/c");`,
  );
  const second = await replica();
  const amy = connect([second]);
  const bob = connect([second], "bob");
  for (const call of [() => bob.getRestore(id), () => bob.cancelRestore(id), () => start(bob, undoOf(id))])
    await assert.rejects(call, (error) => isReason(error, "RECOVERY_RESTORE") && error.status === "NOT_FOUND");
  assert.ok((await bob.restores().next()).done);
  await free(amy);
  assert.deepEqual((await watch(amy, id)).lines, ["FAILED top/c", "RESTORED top/a", "RESTORED top/b"]);
  assert.deepEqual(
    (await amy.getRestore(id)).failures.map(({ path, error }) => [path, error?.code]),
    [["top/c", 7]],
  );
  assert.deepEqual([(await amy.readRevision("top/b", 0)).revision.identity, text("top/c")], ["token:amy", "new"]);
});

test("a restore that locks its tree keeps a change that comes between two of its runners", async (t) => {
  const { replica, connect, at, text } = await cluster(t);
  // With so few operations, the job changes one file at a time.
  const first = await replica({ operationsMax: 4, restoreGroupMin: 1_001 });
  const client = connect([first]);
  const names = Array.from({ length: 200 }, (_, number) => `top/${100 + number}`);
  await client.transaction(
    names.map((name) => ({ path: name, action: "write" as const, data: bytes("old") })),
    { deadlineMs: 100_000 },
  );
  const point = await now();
  for (const name of names) writeFileSync(at(name), "new");
  const id = await start(client, { path: "top", tree: true, point });
  // Without a pause, so that the kill comes before the log has this file.
  for (const untilMs = performance.now() + 60_000; !names.some((name) => text(name) === "old"); )
    assert.ok(performance.now() < untilMs);
  await first.kill();
  const changed = names.findLast((name) => text(name) === "new") as string;
  writeFileSync(at(changed), "between");
  const { lines } = await watch(connect([await replica()]), id);
  assert.deepEqual(lines, names.map((name) => `${name === changed ? "LEFT" : "RESTORED"} ${name}`).sort());
  assert.equal(text(changed), "between");
});
