/** A rewrite of packs, while another replica changes the manifest. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { readdir, readFile, writeFile } from "node:fs/promises";
import { type TestContext, test } from "node:test";
import { rewrite } from "../../services/history/compaction/rewrite.js";
import { isRewriteDraft, nameIn } from "../../services/history/compaction/rewrite-draft.js";
import { Throttle } from "../../services/history/packs/throttle.js";
import { lifetimesOf, packedPath } from "../../services/history/retention/retention.js";
import { NewPack, OvertakenError } from "../../services/history/writers/new-pack.js";
import { type Core, ioError, type Tamper, World } from "../support/core.js";
import { retire } from "./cold/fixture.js";
import { at, contentOf, Edits, readOf } from "./deltas/edits.js";
import { beside, FAST, filesWith, forgetAtOnce, numbersOf, purge } from "./forget/fixture.js";
import { assertClosed, assertHeads, assertTidy, keptOf, pack, policy, prune, textOf, upTo } from "./kept.js";

/** One pack has four revisions of `a`, of which two have expired. */
async function start(t: TestContext, tamper: Tamper = {}) {
  const world = await World.start(t);
  const core = await world.core({ ...FAST, tamper });
  for (const revision of upTo(4)) await core.write("a", textOf("a", revision));
  await core.history.compact();
  await core.history.setPolicies(() => [policy({ last: 1 })]);
  const drafts = async () => (await readdir(`${world.root}/.safefile/history/packs`)).filter(isRewriteDraft);
  return { world, core, drafts };
}

/** Runs `meanwhile` whenever `core` has finished the pack of a rewrite, with the number of that one. */
function atEachRewrite(t: TestContext, core: Core, meanwhile: (count: number) => Promise<unknown>) {
  const seen = { rewrites: 0 };
  const { finish } = NewPack.prototype;
  t.mock.method(NewPack.prototype, "finish", async function (this: NewPack) {
    const pack = await finish.call(this);
    if (isRewriteDraft(pack.name) && pack.name.includes(core.incarnation.id)) await meanwhile(++seen.rewrites);
    return pack;
  });
  return seen;
}

test("retention ends although another replica packs during each of its rewrites", async (t) => {
  const { world, core, drafts } = await start(t);
  const other = await world.core(FAST);
  const seen = atEachRewrite(t, core, async (count) => {
    await other.write("b", textOf("b", count));
    await pack(other);
  });
  assert.equal((await prune(core)).revisionsRemoved, 2);
  assert.equal(seen.rewrites, 1);
  assert.deepEqual([await keptOf(other, "a"), await keptOf(core, "b"), await drafts()], [[3, 4], [1], []]);
  await assertHeads(core.history);
  await assertClosed(core.history);
  assert.deepEqual([...core.logged, ...other.logged], []);
});

test("H2: a rewrite does not count once another replica has replaced its source", async (t) => {
  const { world, core, drafts } = await start(t);
  const other = await world.core(FAST);
  atEachRewrite(t, core, () => prune(other));
  assert.equal((await prune(core)).revisionsRemoved, 0);
  assert.equal((await core.history.manifests.current()).manifest.packs.length, 1);
  assert.deepEqual([await keptOf(core, "a"), await drafts()], [[3, 4], []]);
});

test("a purge leaves no byte in the draft of another replica", async (t) => {
  const { world, core } = await start(t);
  const other = await world.core(FAST);
  const seen = atEachRewrite(t, core, async () => {
    assert.ok((await filesWith(other, world.root, textOf("a", 3))).some((name) => name.endsWith(".rewrite")));
    assert.deepEqual((await beside([core], purge(other, "a", { revision: 3 }))).unreached, []);
    assert.deepEqual(await filesWith(other, world.root, textOf("a", 3)), []);
    t.mock.restoreAll();
  });
  await prune(core);
  assert.equal(seen.rewrites, 1);
  assert.deepEqual([await keptOf(core, "a"), await filesWith(core, world.root, textOf("a", 3))], [[2, 4], []]);
});

test("a purge names a draft that it cannot remove", async (t) => {
  const { world, core, drafts } = await start(t);
  const unlink: Tamper["unlink"] = (real, name) =>
    name.at.endsWith(".rewrite") ? Promise.reject(ioError("EBUSY")) : real.unlink(name);
  const other = await world.core({ ...FAST, tamper: { unlink } });
  const seen = atEachRewrite(t, core, async () => {
    const { unreached } = await beside([core], purge(other, "a", { revision: 3 }));
    const [draft] = await drafts();
    assert.match(JSON.stringify(unreached), new RegExp(`history/packs/${draft}`));
    t.mock.restoreAll();
  });
  await prune(core);
  assert.equal(seen.rewrites, 1);
});

test("H16: a draft that is renamed while its path is forgotten is not taken for the last copy of it", async (t) => {
  const { world, core } = await start(t);
  const packs = `${world.root}/.safefile/history/packs`;
  const other = await world.core(FAST);
  await core.remove("a");
  await core.announced();
  await retire(core, other);
  await retire(core, other);
  const { manifest } = await core.history.manifests.current();
  atEachRewrite(t, core, async () => {
    const draft = (await readdir(packs)).find(isRewriteDraft)!;
    const bytes = await readFile(`${packs}/${draft}`);
    await forgetAtOnce(other);
    await other.history.maintain("packing", undefined, (run) => run.forget(""));
    // As if the rename had come right before that swap, and its writer had died.
    await writeFile(`${packs}/${nameIn(manifest.generation, draft)}`, bytes);
  });
  const wanted = { sources: manifest.packs, expired: [], throttle: new Throttle(0), nowMs: Date.now() };
  await assert.rejects(rewrite(Reflect.get(core.history, "dependencies"), manifest, wanted), OvertakenError);
  await other.history.compact();
  assert.deepEqual([await numbersOf(other, "a"), existsSync(`${world.root}/.safefile/found`)], [[], false]);
  assert.deepEqual(await filesWith(other, world.root, textOf("a", 3)), []);
});

test("H15: a revision stays if a pack that has come during the rewrite borrows from it", async (t) => {
  const world = await World.start(t);
  const core = await world.core(FAST);
  const other = await world.core(FAST);
  const edits = new Edits(other);
  await edits.write("a", randomBytes(100_000));
  await pack(other);
  const { manifest } = await core.history.manifests.current();
  const dependencies = Reflect.get(core.history, "dependencies");
  const throttle = new Throttle(0);
  const { ranges } = await packedPath(dependencies, manifest, at("a"), undefined, throttle);
  atEachRewrite(t, core, async () => {
    await edits.append("a", "more");
    await pack(other);
  });
  const wanted = {
    sources: manifest.packs,
    expired: lifetimesOf({ isCaptured: false }, at("a"), ranges),
    isErasure: true,
  };
  await assert.rejects(rewrite(dependencies, manifest, { ...wanted, throttle, nowMs: Date.now() }), OvertakenError);
  assert.deepEqual(await readOf(core, await contentOf(core, "a", 2)), edits.live.get("a"));
});

test("H14: a merge does not drop what a visit has found expired in its sources meanwhile", async (t) => {
  const { world, core } = await start(t);
  await core.write("b", textOf("b", 1));
  const other = await world.core(FAST);
  atEachRewrite(t, core, async (count) => {
    if (count === 1)
      await other.history.maintain("packing", undefined, async (run) => run.findExpired(await run.plan("")));
  });
  await core.history.compact({ mergeAll: true });
  const { packs } = (await core.history.manifests.current()).manifest;
  assert.deepEqual(
    packs.map(({ expired }) => expired?.changes),
    [2],
  );
});

test("H7: the next run removes a draft that a failure has left", async (t) => {
  let isFailing = true;
  const fails = (name: string): boolean => isFailing && name.endsWith(".rewrite");
  const { core, drafts } = await start(t, {
    rename: (real, source, target) => (fails(source.at) ? Promise.reject(ioError("EIO")) : real.rename(source, target)),
    unlink: (real, name) => (fails(name.at) ? Promise.reject(ioError("EIO")) : real.unlink(name)),
  });
  await assert.rejects(prune(core));
  assert.equal((await drafts()).length, 1);
  isFailing = false;
  await prune(core);
  assert.deepEqual(await keptOf(core, "a"), [3, 4]);
  await assertTidy(core);
});
