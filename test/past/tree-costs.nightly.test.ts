/** A pass over a tree reads records only where paths differ, and unpacks each block about once. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { DeletedPaths } from "../../services/past/deleted.js";
import { readerWalk } from "../../services/past/reader-walk.js";
import { all, capture, plant } from "../capture/engine/fixture.js";
import { type Core, World } from "../support/core.js";
import { countPackReads } from "../support/pack-reads.js";
import { diffOf, pastOf, READER, snapshotOf, TREE, timeOf } from "./passes.js";

const FILES = 4_000;
const DIRECTORIES = 8;
const PATHS = Array.from({ length: FILES }, (_, at) => `t/d${at % DIRECTORIES}/file-${at}.txt`).sort();
const DAMAGED = PATHS.filter((_, at) => at % 400 === 0);
/** A few for each damaged file, each directory and each operation of the captures. */
const RECORDS_MAX = FILES / 20;

async function deletedIn(core: Core): Promise<string[]> {
  const paths = new DeletedPaths(core, readerWalk(core, TREE, [undefined], READER), READER);
  return (await all(paths.scan(true, undefined))).flatMap(({ path, deleted }) => (deleted?.last ? path : []));
}

test("differences, deleted paths and the selection of a restore cost what differs, also after a merge", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  plant(world.root, Object.fromEntries(PATHS.map((path) => [path, path])));
  const one = await snapshotOf(world, core, "one");
  const time = await timeOf(core);
  plant(world.root, Object.fromEntries(DAMAGED.map((path) => [path, "bad"])));
  const two = await snapshotOf(world, core, "two");
  const counter = countPackReads(t);
  const check = async (name: string, recordsMax: number, wanted: string[], pass: () => Promise<string[]>) => {
    const scan = await counter.during(() => all(core.archive.headsIn(TREE)));
    core.journals.emptyCaches();
    core.archive.packs[Symbol.dispose]();
    const reads = await counter.during(async () => assert.deepEqual(await pass(), wanted, name));
    const counts = `${name}: ${JSON.stringify(reads)}, and a scan has ${scan.leaves} leaves`;
    t.diagnostic(counts);
    assert(reads.records <= recordsMax, counts);
    assert(reads.blocks <= 1.2 * reads.distinctBlocks, counts);
    // Paths that differ also look up their own rows.
    assert(reads.leaves <= (wanted === PATHS ? 3 : 2) * scan.leaves, counts);
  };
  const toRestore = async (point: typeof one): Promise<string[]> => {
    const files = (await pastOf(core, point, true)).flatMap(({ path, held, live }) =>
      held.is === "content" && held.source.type === "file"
        ? { path, isSame: held.source.revision === live?.revision }
        : [],
    );
    assert.equal(files.length, FILES, "unchanged files still count");
    return files.flatMap(({ path, isSame }) => (isSame ? [] : path));
  };
  const modified = DAMAGED.map((path) => `MODIFIED ${path}`);
  for (const isMerged of [false, true]) {
    if (isMerged) await core.history.compact({ mergeAll: true });
    await check("two snapshots", RECORDS_MAX, modified, () => diffOf(core, one, two));
    await check("snapshot and live tree", RECORDS_MAX, modified, () => diffOf(core, one, undefined));
    await check("time and snapshot", RECORDS_MAX, modified, () => diffOf(core, time, two));
    await check("nothing deleted", 0, [], () => deletedIn(core));
    await check("restore to a snapshot", RECORDS_MAX, DAMAGED, () => toRestore(one));
    await check("restore to a time", RECORDS_MAX, DAMAGED, () => toRestore(time));
  }
  assert.equal(core.archive.manifests.known.manifest.packs.length, 1, "the packs were merged");

  rmSync(`${world.root}/t`, { recursive: true });
  await capture(core, TREE);
  await check("restore of all", 2 * FILES + RECORDS_MAX, PATHS, () => toRestore(one));
  await check("all deleted", 2 * FILES + RECORDS_MAX, PATHS, () => deletedIn(core));
});
