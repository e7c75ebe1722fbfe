/** A committed change that cannot be published, beside all else that goes on. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { Claims } from "../../../services/history/claims/claims.js";
import { claimAt, claimOf } from "../../../services/history/manifest/tree-claim.js";
import { outlineOf } from "../../../services/history/store/receipt.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { beside, FAST, purge } from "../../history/forget/fixture.js";
import { snap, textIn } from "../../history/snapshots/fixture.js";
import { findingsOf } from "../../integrity/verify/store.js";
import { beforeCut } from "../../storage/recovery/after-cut.js";
import { type Core, ioError, refusal, startCore, type Tamper, toRemove, toWrite, World } from "../../support/core.js";
import { contentOf, submit, writing } from "../../trees/scenario.js";

const MOVE = [toWrite("a/free", "new"), toRemove("a/source"), toWrite("a/target", "moved")];

/** A volume that refuses renames onto `a/target` while `obstacle.stands`. */
function obstructed() {
  const obstacle = { stands: true };
  const tamper: Tamper = {
    rename: (real, from, to) =>
      obstacle.stands && Reflect.get(to, "path") === "a/target"
        ? Promise.reject(ioError("EPERM"))
        : real.rename(from, to),
  };
  return { obstacle, tamper };
}

async function getStuck(core: Core): Promise<void> {
  await core.write("a/source", "moved");
  assert.ok((await core.changeAll(MOVE)).unpublished);
}

async function assertPublished(core: Core, root: string): Promise<void> {
  assert.deepEqual(readdirSync(`${root}/a`).sort(), ["free", "target"]);
  assert.equal(readFileSync(`${root}/a/target`, "utf8"), "moved");
  assert.deepEqual(readdirSync(`${root}/.safefile/committed`), []);
  assert.ok(!existsSync(`${root}/.safefile/found`));
  assert.deepEqual(await findingsOf(core), []);
}

async function leftOutBy({ captures }: Core, tree: string): Promise<string[]> {
  const paths: string[] = [];
  await captures.capture({
    tree: tree as FilePath,
    onItem: (item) => item.state === "left out" && paths.push(item.path),
  });
  return paths.sort();
}

test("a transaction that waits holds up no barrier, and a snapshot has all of it", async (t) => {
  const world = await World.start(t);
  const { obstacle, tamper } = obstructed();
  const core = await world.core({ ...FAST, tamper, deadMs: 5_000 });
  const other = await world.core({ ...FAST, tamper });
  await getStuck(core);
  await core.write("secret", "password");
  await core.remove("secret");
  assert.deepEqual((await beside([other], purge(core, "secret"))).remaining, []);
  const snapshot = await beside([core], snap(other, "s"));
  const texts = await Promise.all(MOVE.map(({ path }) => textIn(other, snapshot, path)));
  assert.deepEqual(texts, ["new", undefined, "moved"]);

  writeFileSync(`${world.root}/a/outside`, "of another program");
  assert.deepEqual(
    await leftOutBy(other, ""),
    ["a/source", "a/target"],
    "I4: an old file passes for an outside change",
  );
  assert.ok(await other.revisions.head("a/outside" as FilePath));
  await other.remove("a/outside");
  const held = {
    reason: "PERMISSION_DENIED",
    outcome: "NOT_COMMITTED",
    message: /"a\/target".*EPERM.*`chattr -ia a`/,
  };
  await assert.rejects(other.write("a/source", "too early"), held);
  await assert.rejects(purge(other, "a", { isRecursive: true }), held);
  await other.write("a/free", "later");

  // So a receipt looks once its request id has expired.
  const find = other.journals.find.bind(other.journals);
  t.mock.method(other.journals, "find", async (...given: Parameters<typeof find>) => {
    const record = await find(...given);
    return record && !given[1] ? outlineOf(record) : record;
  });
  obstacle.stands = false;
  assert.deepEqual(await other.waiting.retryAll(), []);
  t.mock.restoreAll();
  await assertPublished(other, world.root);
  assert.equal(readFileSync(`${world.root}/a/free`, "utf8"), "later");
  assert.deepEqual(await leftOutBy(other, ""), []);
});

test("I4: what another program writes at paths that wait is kept when they are published", async (t) => {
  const world = await World.start(t);
  const { obstacle, tamper } = obstructed();
  const owner = await world.core({ ...FAST, tamper });
  const core = await world.core({ ...FAST, tamper });
  // Two publishers at once would each keep a copy, so the owner's own tries are left out.
  t.mock.method(owner.waiting, "retry", async () => undefined);
  const reported = t.mock.method(core.journals, "onDamage", () => undefined);
  obstacle.stands = false;
  await owner.write("a/target", "older");
  obstacle.stands = true;
  await getStuck(owner);
  const outside = ["a/source", "a/target"];
  // One has the size of the revision that it replaces.
  writeFileSync(`${world.root}/a/source`, "other");
  utimesSync(`${world.root}/a/source`, 1, 1);
  writeFileSync(`${world.root}/a/target`, "of another program");
  const found = `${world.root}/.safefile/found`;
  const kept = () => readdirSync(found).map((name) => readFileSync(`${found}/${name}`, "utf8"));
  assert.equal((await core.waiting.retryAll()).length, 1);
  assert.deepEqual(kept(), []);
  obstacle.stands = false;
  assert.deepEqual(await core.waiting.retryAll(), []);
  assert.deepEqual(kept().sort(), ["of another program", "other"]);
  const named = reported.mock.calls.map(({ arguments: given }) => /wrote "(.*?)"/.exec(String(given))?.[1]);
  assert.deepEqual(named.sort(), outside);
  rmSync(found, { recursive: true });
  await assertPublished(core, world.root);
});

test("a survivor closes an incarnation that died before its transaction began to wait", async (t) => {
  const world = await World.start(t);
  const { obstacle, tamper } = obstructed();
  const dead = await startCore(world.root, world.redis.url, { tamper: obstructed().tamper });
  t.mock.method(dead.waiting, "begin", async () => false);
  await getStuck(dead);
  await dead.close();
  const core = await world.core({ ...FAST, tamper });
  await core.survivor.end(dead.incarnation.id);
  assert.equal(await textIn(core, await snap(core, "s"), "a/target"), "moved");
  await core.history.compact();
  assert.equal(readFileSync(`${world.root}/a/source`, "utf8"), "moved");
  obstacle.stands = false;
  const { record } = await core.write("a/target", "moved");
  assert.deepEqual([record?.changes[0]?.revision, record?.changes[0]?.external], [2, undefined]);
  await assertPublished(core, world.root);
  // The writer has published `a/source`, too, and left its baton.
  for (const _round of [1, 2]) await core.history.compact();
  assert.deepEqual(readdirSync(`${world.root}/.safefile/batons`), []);
});

for (const last of ["checkpoint", "compaction"] as const)
  test(`I1: a transaction goes on waiting after a ${last} and a power cut`, async (t) => {
    const { core, disk, found } = await beforeCut(t, { ...FAST, tamper: obstructed().tamper });
    await getStuck(core);
    await (last === "checkpoint" ? core.checkpointer.run() : core.history.compact().then(() => disk.sync()));
    const root = await disk.cut();
    const { obstacle, tamper } = obstructed();
    const next = await found(root, { ...FAST, tamper });
    await next.replay.runIfNeeded();
    assert.equal((await next.waiting.retryAll()).length, 1, "I1: the change waits no more");
    assert.ok(existsSync(`${root}/a/source`));
    obstacle.stands = false;
    assert.deepEqual(await next.waiting.retryAll(), []);
    await assertPublished(next, root);
  });

for (const by of ["the upkeep", "a writer"] as const)
  test(`I3: a power cut does not bring back a waiting change that ${by} has published`, async (t) => {
    const { obstacle, tamper } = obstructed();
    const { core, disk, found } = await beforeCut(t, { ...FAST, tamper });
    // The owner's own tries could otherwise publish the change before the writer does.
    if (by === "a writer") t.mock.method(core.waiting, "retry", async () => undefined);
    await getStuck(core);
    await core.checkpointer.run();
    obstacle.stands = false;
    if (by === "the upkeep") assert.deepEqual(await core.waiting.retryAll(), []);
    await core.write("a/target", "later");
    const root = await disk.cut();
    const next = await found(root, FAST);
    await next.replay.runIfNeeded();
    assert.deepEqual(await next.waiting.retryAll(), []);
    assert.equal(readFileSync(`${root}/a/target`, "utf8"), "later", "I3: the waiting change has replaced a later one");
  });

test("I1: what a replay cannot publish holds up no snapshot and no capture, and is not taken for published", async (t) => {
  const { core, disk, found } = await beforeCut(t, { ...FAST, tamper: obstructed().tamper });
  await getStuck(core);
  disk.sync();
  const root = await disk.cut();
  const { obstacle, tamper } = obstructed();
  const next = await found(root, { ...FAST, tamper });
  assert.deepEqual((await next.replay.runIfNeeded())?.refused, ["a/target"]);
  assert.equal(await textIn(next, await snap(next, "s"), "a/target"), "moved");
  await next.history.compact();
  assert.deepEqual(await leftOutBy(next, "a/target"), ["a/target"]);
  assert.match((await refusal(next.write("a/target", "too early"))).message, /"a\/target".*EPERM/);
  obstacle.stands = false;
  for (const path of ["a/target", "a/source"])
    assert.equal((await next.write(path, "later")).record?.changes[0]?.external, undefined);
});

test("a large transaction that waits holds up only its own paths, although it has claimed the volume", async (t) => {
  const world = await World.start(t);
  const { obstacle, tamper } = obstructed();
  const core = await world.core({ ...FAST, tamper });
  const other = await world.core({ ...FAST, tamper });
  await core.write("a/source", "stays");
  const files = Object.fromEntries(Array.from({ length: 70 }, (_, at) => [`top-${at}`, "new"]));
  const change = { intents: [], large: writing({ ...files, "a/target": "new" }) };
  await assert.rejects(submit(core, change, ""), { reason: "NOT_PUBLISHED" });
  assert.deepEqual(core.archive.manifests.known.manifest.claims?.[0]?.trees, [""]);
  assert.deepEqual((await other.waiting.retryAll())[0]?.paths, ["a/target"]);
  await other.write("elsewhere/file", "goes on");
  await other.write("a/source", "goes on");
  await assert.rejects(other.write("a/target", "too early"), {
    outcome: "NOT_COMMITTED",
    message: /"a\/target".*EPERM/,
  });
  const sync = (state: Record<string, string>) => submit(other, { intents: [], large: writing(state) }, "");
  await beside([core], sync({ "elsewhere/file": "synced", "a/synced": "synced" }));
  for (const path of ["elsewhere/file", "a/synced"])
    assert.deepEqual(readFileSync(`${world.root}/${path}`), Buffer.from(contentOf("synced")));
  for (const state of [{ "elsewhere/synced": "new", "top-1": "too early" }, { a: "too early" }, files])
    await assert.rejects(sync(state), { outcome: "NOT_COMMITTED", message: /"a\/target".*EPERM.*`chattr -ia a`/ });
  writeFileSync(`${world.root}/outside`, "of another program");
  assert.ok((await leftOutBy(other, "")).includes("a/target"));
  assert.ok(await other.revisions.head("outside" as FilePath));
  obstacle.stands = false;
  assert.deepEqual(await other.waiting.retryAll(), []);
  assert.deepEqual(await findingsOf(other), []);
});

test("I3: a writer stops a large transaction that has passed the claim of one that waits", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ ...FAST, tamper: obstructed().tamper });
  await core.write("a/source", "stays");
  const files = Object.fromEntries(Array.from({ length: 70 }, (_, at) => [`top-${at}`, "new"]));
  await assert.rejects(submit(core, { intents: [], large: writing({ ...files, "a/target": "new" }) }, ""));
  const passing = core.incarnation.nextOperation();
  assert.ok(await (core.batons.cold.claims as Claims).make(passing, ["elsewhere"]));
  const { manifests } = core.archive;
  assert.equal(claimAt(manifests.known.manifest, "elsewhere/file")?.operation, passing);
  await core.write("elsewhere/file", "first");
  assert.equal(claimOf(manifests.known.manifest, passing)?.state, "stopped");
});
