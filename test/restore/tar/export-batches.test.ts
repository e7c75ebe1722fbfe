import assert from "node:assert/strict";
import fs from "node:fs";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { BlockKind } from "../../../services/history/packs/block.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ManagedPaths } from "../../../services/past/managed-paths.js";
import { Timeline } from "../../../services/read/query/timeline.js";
import { Exports } from "../../../services/restore/tar/exports.js";
import { capture, plant } from "../../capture/engine/fixture.js";
import { noise } from "../../history/packs/fixture.js";
import { flip } from "../../integrity/verify/store.js";
import { tempDir } from "../../support/cli.js";
import { type Core, World } from "../../support/core.js";
import { statesOf } from "../../support/states.js";
import { tar } from "./archives.js";

/** Three batches of contents, with a delta, an empty file, a link and a hard link among them. */
async function site(t: TestContext) {
  const world = await World.start(t);
  const core = await world.core();
  const files = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`t/${100 + at}`, noise(`${at}`, 50_000)]));
  plant(world.root, { ...files, "t/120.empty": "" });
  fs.symlinkSync("130", `${world.root}/t/130.link`);
  fs.linkSync(`${world.root}/t/199`, `${world.root}/t/199.name`);
  await capture(core);
  fs.appendFileSync(`${world.root}/t/190`, "more");
  await capture(core);
  return { world, core };
}

/** Unpacks an export of the present as a point, and returns the paths that differ from the live ones, and the warnings. */
async function exported(t: TestContext, world: World, core: Core, skipDamaged: boolean) {
  const managed = new ManagedPaths(core.index, core.tails, core.revisions);
  const parts = { ...core, managed, timeline: new Timeline(core.revisions), states: statesOf(core) };
  const point = { timeMs: Date.now() + 1, askedMs: Date.now() + 1 };
  const request = { path: "t" as FilePath, point, include: [], exclude: [], allowIncomplete: skipDamaged, skipDamaged };
  await using archive = await new Exports(parts, () => undefined).open(request, t.signal, () => undefined);
  const into = await tempDir(world.cleanup);
  tar(into, ["x"], await buffer(archive.chunks));
  const read = (file: string) => (fs.existsSync(file) ? fs.readFileSync(file, "latin1") : undefined);
  const names = fs.readdirSync(`${world.root}/t`).map((name) => `t/${name}`);
  const others = names.filter((path) => read(`${into}/${path}`) !== read(`${world.root}/${path}`));
  return { others, warnings: archive.lateWarnings() };
}

test("an export reads no packed file by itself, whatever else its tree has", async (t) => {
  const { world, core } = await site(t);
  const singles = t.mock.method(core.store, "read").mock;
  assert.deepEqual(await exported(t, world, core, false), { others: [], warnings: [] });
  assert.equal(singles.callCount(), 0);
});

test("I18: a damaged block costs an export only the files in it", async (t) => {
  const { world, core } = await site(t);
  const pack = core.archive.manifests.known.manifest.packs[0]!;
  const { offset } = (await core.archive.packs.file(pack)).blocksOf(BlockKind.contents)[1]!;
  flip(`${world.root}/.safefile/history/packs/${pack.name}`, offset + 100);
  const other = await world.core();
  const singles = t.mock.method(other.store, "read").mock;
  const { others, warnings } = await exported(t, world, other, true);
  assert(others.length > 0 && others.length <= 12, `${others} are missing`);
  assert.deepEqual([warnings.length, singles.callCount()], [others.length, others.length]);
  await assert.rejects(exported(t, world, other, false), { reason: "REVISION_CORRUPT" });
});
