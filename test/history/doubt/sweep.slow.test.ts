import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cp, mkdir, readdir, readFile, rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { ManifestLostError } from "../../../services/history/manifest/witness.js";
import { parseKeys } from "../../../services/history/packs/keys.js";
import { PackKeyError } from "../../../services/history/store/locked-packs.js";
import { repairVolume } from "../../../services/replica/offline/repair-volume.js";
import { DoubtError } from "../../../services/storage/protocol/found.js";
import { Site } from "../../integrity/repair/site.js";
import { stored } from "../../integrity/verify/store.js";
import { type Core, type CoreOptions, World } from "../../support/core.js";
import { tempVolume } from "../../support/volume.js";
import { Edits } from "../deltas/edits.js";
import { INLINE, keptOf, policy, prune, textOf, upTo } from "../kept.js";
import { Quota } from "../quota.js";

async function start(t: TestContext, options: CoreOptions = {}) {
  const world = await World.start(t);
  const open = (more: CoreOptions = {}) => world.core({ config: INLINE, ...options, ...more });
  const backup = await tempVolume(world.cleanup);
  const at = (name: string): string => join(world.root, ".safefile", name);
  return {
    open,
    at,
    core: await open(),
    list: (name: string) => readdir(at(name)).catch((): string[] => []),
    save: (name: string) => cp(at(name), join(backup, name), { recursive: true }),
    /** Overwrites nothing, as `cp -n`. */
    putBack: (name: string) => cp(join(backup, name), at(name), { recursive: true, force: false }),
    remove: (name: string) => rm(at(name), { recursive: true }),
  };
}

async function pack(core: Core, revisions: readonly number[]): Promise<void> {
  for (const revision of revisions) await core.write("a", textOf("a", revision));
  await core.announced();
  await core.history.compact();
}

const isLost = (error: unknown): boolean =>
  error instanceof ManifestLostError && error.message.includes("`safefile-server repair DIR`");

test("I19: a manifest that is older than the packs is refused, and they stay", async (t) => {
  const { core, open, list, save, putBack, remove } = await start(t);
  await pack(core, [1]);
  await save("history");
  for (const revision of [2, 3]) await pack(core, [revision]);
  for (const name of await list("history")) if (name.startsWith("baton.")) await remove(`history/${name}`);
  await putBack("history");
  const packs = await list("history/packs");
  await assert.rejects(core.history.compact(), isLost);
  await assert.rejects(open(), isLost);
  for (const name of await list(".")) if (name.startsWith("witness.")) await remove(name);
  await assert.rejects(open(), isLost);
  assert.deepEqual(await list("history/packs"), packs);
});

test("I19: an older or lost history/ does not bring the default policy back", async (t) => {
  const { core, open, save, putBack, remove } = await start(t);
  await pack(core, [1]);
  await save("history");
  const unaware = await open();
  await core.history.setPolicies(() => [policy({ keepAll: true })]);
  await remove("history");
  await assert.rejects(open(), isLost);
  await putBack("history");
  await assert.rejects(open(), isLost);
  await assert.rejects(unaware.history.compact(), isLost);
  await assert.rejects(unaware.history.policies(), isLost);
});

test("I19: a volume without any trace of its manifest is refused", async (t) => {
  const { core, open, list, remove } = await start(t);
  await core.history.setPolicies(() => [policy({ keepAll: true })]);
  assert(await core.survivor.closeOwn());
  for (const name of await list(".")) if (/^(history|witness\.)/.test(name)) await remove(name);
  await assert.rejects(open(), isLost);
});

test("I19: sources that come back are removed if a pack has their revisions, and kept if it is lost", async (t) => {
  const { core, at, list, save, putBack, remove } = await start(t);
  await pack(core, [1, 2]);
  for (const revision of [3, 4]) await core.write("a", textOf("a", revision));
  const sources = ["history/packs", "journal", "objects"];
  for (const name of sources) await save(name);
  const [first = ""] = await list("history/packs");
  const bytes = await readFile(at(`history/packs/${first}`));
  await core.history.compact({ mergeAll: true });
  const merged = await list("history/packs");
  for (const name of sources) await putBack(name);
  await core.history.compact();
  assert.deepEqual([await list("history/packs"), await list("found"), core.logged], [merged, [], []]);
  assert.deepEqual(await keptOf(core, "a"), upTo(4));

  await remove(`history/packs/${merged[0]}`);
  for (const name of sources) await putBack(name);
  await core.history.compact();
  const found = await list("found");
  assert.deepEqual(found.map((name) => name.split(".")[1]).sort(), ["history", "journal", "objects"]);
  assert.deepEqual(await readFile(at(`found/${found.find((name) => name.endsWith(first))}`)), bytes);
  assert.equal(core.logged.filter((each) => each instanceof DoubtError).length, 3);
});

test("I19: a pack with revisions that the volume does not know is kept, and a torn one is not", async (t) => {
  const { core, at, list } = await start(t);
  const other = await start(t);
  await pack(other.core, [1]);
  for (const revision of [1, 2]) await pack(core, [revision]);
  const [name = ""] = await other.list("history/packs");
  for (const each of [name, `${name}0`]) await cp(other.at(`history/packs/${name}`), at(`history/packs/${each}`));
  await truncate(at(`history/packs/${name}0`), 100);
  await core.history.compact();
  assert.deepEqual(
    (await list("found")).map((each) => each.slice(27)),
    [`history.packs.${name}`],
  );
  assert(!(await list("history/packs")).some((each) => each.startsWith(name)));
});

test("I19: a wrong or missing pack key is refused, and a key can be changed", async (t) => {
  const [old, fresh] = [1, 2].map(() => randomBytes(32).toString("hex"));
  const having = (...lines: unknown[]): CoreOptions => ({ packKeys: parseKeys(lines.join("\n")) });
  const { core, open, list } = await start(t, having(old));
  const early = await open(having(fresh));
  await pack(core, [1]);
  const members = await list("staging");
  for (const wrong of [having(fresh), { packKeys: [] }]) await assert.rejects(open(wrong), PackKeyError);
  assert.deepEqual(await list("staging"), members, "a refused start leaves nothing");
  await core.write("b", textOf("b", 1));
  await core.batons.kept.passAllOn();
  await core.checkpointer.run();
  const packs = await list("history/packs");
  await assert.rejects(early.history.compact(), /packKeyFile/);
  assert.deepEqual(await list("history/packs"), packs);

  await open(having(old, fresh));
  const rotated = await open(having(fresh, old));
  await pack(rotated, [2]);
  await assert.rejects(open(having(old)), PackKeyError);
  assert.deepEqual(await keptOf(await open(having(old, fresh)), "a"), [1, 2]);
});

test("I19: the contents that a pack has left in their objects are kept when its key is given up", async (t) => {
  const world = await World.start(t);
  const quota = new Quota(world.root, 12 * 1024 * 1024);
  const packKeys = parseKeys(randomBytes(32).toString("hex"));
  const core = await world.core({ tamper: quota.tamper, packKeys, config: { compactBytesPerSecond: 0 } });
  await core.reserve.fill();
  const bytes = randomBytes(3_000_000);
  await new Edits(core).write("large", bytes);
  quota.fill("bytes", "inodes");
  await prune(core);
  quota.lift();
  assert(core.history.manifests.known.manifest.packs.some(({ looseBytes }) => looseBytes));
  await core.checkpointer.stop("final");
  await core.writer.close();
  assert(await core.survivor.closeOwn());
  const { config } = new Site(world.root, world.redis.url);
  await repairVolume(config, { dryRun: false, readsContents: false, givesUpKeys: true }, () => undefined);
  await (await world.core()).history.compact();
  const [kept = assert.fail("the object is gone")] = stored(world.root, "found/*objects*");
  assert(bytes.equals(await readFile(kept)));
});

test("I19: a segment that comes back after its records were given up is kept, with its objects", async (t) => {
  const { core, open, list, save, putBack, remove } = await start(t);
  await pack(core, [1]);
  for (const revision of [2, 3]) await core.write("a", textOf("a", revision));
  await core.announced();
  await core.batons.kept.passAllOn();
  await core.checkpointer.stop("final");
  await core.writer.close();
  assert(await core.survivor.closeOwn());
  const next = await open();
  await next.write("a", textOf("a", 4));
  const lost = [`journal/${core.incarnation.id}/00000002.log`, "objects"];
  for (const name of lost) await save(name);
  await remove(lost[0] as string);
  const later = await open();
  await later.history.compact();
  const before = await list("found");
  for (const name of lost) await putBack(name);
  await later.history.compact();
  const kinds = (await list("found")).filter((name) => !before.includes(name)).map((name) => name.split(".")[1]);
  assert.deepEqual(kinds.sort(), ["journal", "objects"]);
});

test("I19: a replay keeps committed files whose record is lost", async (t) => {
  const { core, open, at, list } = await start(t);
  await core.replay.runIfNeeded();
  const operation = core.incarnation.nextOperation();
  await mkdir(at(`committed/${operation}`));
  await writeFile(at(`committed/${operation}/w0`), "the only copy");
  await (await open({ bootId: "after a power cut" })).replay.runIfNeeded();
  const [kept] = await list("found");
  assert.equal(await readFile(at(`found/${kept}/w0`), "utf8"), "the only copy");
});
