/** What the batons of hot and cold paths need of a network file system (docs/internals/cold-paths.md). */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { NO_OPERATION } from "../../services/model/operation.js";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { type Baton, batonDirectory, batonName, shardOf } from "../../services/storage/protocol/baton.js";
import { BatonFiles } from "../../services/storage/protocol/baton-files.js";
import { succeeded } from "../../services/volume/volume.js";
import type { Core } from "../support/core.js";
import type { Pair } from "./cases.js";

/** Few, because on CephFS two hosts that meet in one directory may wait 5 s for the log of the metadata server. */
const RACE_MS = 1_500;
const PATH = "d/file" as FilePath;
const HASH = pathHash(PATH);
const DIRECTORY = batonDirectory({ hash: HASH });

/** One try to give a cold path its baton. Undefined if it has one, or a rival was in the way. */
function bear({ volume, incarnation }: Core, hash = HASH): Promise<Baton | undefined> {
  const owner = incarnation.nextOperation();
  const warming = {
    blankId: () => `${owner}.1` as const,
    headNow: async () => ({ last: NO_OPERATION, epochFloor: 0 }),
  };
  return new BatonFiles(volume).take(hash, warming, ({ isCold }) => isCold && { owner, last: NO_OPERATION });
}

/** The first try may meet a directory that only the client's cache still has. */
async function born(core: Core, hash = HASH): Promise<Baton> {
  return (await bear(core, hash)) ?? (await bear(core, hash)) ?? assert.fail("a cold path gets no baton");
}

async function retire({ volume }: Core, baton: Baton): Promise<void> {
  await volume.unlink(volume.control(batonName(baton)));
  await volume.removeDirectory(volume.control(DIRECTORY));
}

/** Checks what a reader and the listing of the shard find. */
async function assertSeen({ volume }: Core, baton: Baton | undefined, hash = HASH): Promise<void> {
  assert.deepEqual(await new BatonFiles(volume).probe(hash), baton);
  assert.equal((await volume.list(volume.control(shardOf(hash))))?.includes(hash) ?? false, baton !== undefined);
}

/** Lets every replica note the barrier, and `one` retire what it can. */
async function retireAll({ one, other }: Pair): Promise<void> {
  await one.history.compact();
  await other.history.barrier.note();
  await one.history.compact();
}

export const BATON_CASES: Readonly<Record<string, (pair: Pair) => Promise<void>>> = {
  async "a host finds the baton that the other has made, removed or made again"({ one, other }) {
    await assertSeen(other, undefined);
    const first = await born(one);
    await assertSeen(other, first);
    await retire(one, first);
    const second = await born(one);
    assert.equal(await bear(other), undefined);
    await assertSeen(other, second);
    await retire(one, second);
    await assertSeen(other, undefined);
    await assertSeen(one, await born(other));
  },

  async "I3: of two hosts that warm a path at once, one gets the baton, and both find it"({ one, other }) {
    const untilMs = performance.now() + RACE_MS;
    for (let race = 0; race === 0 || performance.now() < untilMs; race++) {
      const hash = pathHash(`file-${race}` as FilePath);
      const both = await Promise.all([bear(one, hash), sleep(race % 8).then(() => bear(other, hash))]);
      const [winner, second] = both.filter((baton) => baton !== undefined);
      assert.equal(second, undefined);
      const baton = winner ?? (await born(one, hash));
      for (const core of [one, other]) await assertSeen(core, baton, hash);
    }
  },

  async "I3: a directory stays while the other host renames the baton in it"({ one, other: { volume } }) {
    const files = new BatonFiles(one.volume);
    let baton = await born(one);
    const untilMs = performance.now() + RACE_MS;
    do {
      const [next, isRemoved] = await Promise.all([
        files.takeSeen(baton, baton),
        succeeded(volume.removeDirectory(volume.control(DIRECTORY)), ["ENOTEMPTY", "EEXIST"]),
      ]);
      assert(next && !isRemoved);
      baton = next;
    } while (performance.now() < untilMs);
    assert.deepEqual(await new BatonFiles(volume).probe(HASH), baton);
  },

  async "I3: a path goes on with its head and its epochs after the other host has retired it"(pair) {
    const { one, other } = pair;
    await other.write(PATH, "first");
    await other.batons.kept.passAllOn();
    const before = await other.batons.probe(PATH);
    await retireAll(pair);
    assert.equal((await other.batons.probe(PATH))?.isCold, true);
    const second = await one.write(PATH, "second");
    assert((second.record?.changes[0]?.epoch ?? 0) > (before?.epoch ?? Infinity));
    assert.equal((await other.revisions.head(PATH))?.change.revision, 2);
  },
};
