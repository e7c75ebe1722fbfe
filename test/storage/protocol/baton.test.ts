import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { OperationId } from "../../../services/model/operation.js";
import { type FilePath, pathHash } from "../../../services/model/paths/path.js";
import { type Baton, Batons } from "../../../services/storage/protocol/batons.js";
import { openFormat } from "../../../services/storage/protocol/format.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import type { Volume } from "../../../services/volume/volume.js";
import { NOTHING_RETIRED } from "../../support/batons.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempVolume } from "../../support/volume.js";

const PATH = "f" as FilePath;
const HASH = pathHash(PATH);
const [FIRST, SECOND] = ["01JZZZZZZZZZZZZZZZZZZZZZZZ.1", "01JZZZZZZZZZZZZZZZZZZZZZZZ.2"] as [OperationId, OperationId];

async function start(t: TestContext): Promise<[Batons, Batons]> {
  const cleanup = Cleanup.of(t);
  const volume = await PosixVolume.open(await tempVolume(cleanup), "local", assert.fail as () => never);
  cleanup.defer(() => volume.close());
  await openFormat(volume);
  return [new Batons(volume, NOTHING_RETIRED, 10), new Batons(volume, NOTHING_RETIRED, 10)];
}

const taken = (seen: Baton, owner: OperationId): Baton => ({ ...seen, epoch: seen.epoch + 1, owner });
const finished = (baton: Baton): Baton => ({ ...baton, last: baton.owner });

async function born(batons: Batons): Promise<Baton> {
  await batons.take(
    PATH,
    () => FIRST,
    ({ last }) => ({ owner: last, last }),
  );
  batons.forgetGuesses();
  const baton = await batons.probe(PATH);
  assert(baton);
  return baton;
}

test("a replica guesses a baton only where it has seen the baton finished", async (t) => {
  const [batons] = await start(t);
  const first = await born(batons);
  assert.equal(batons.guess(HASH), undefined, "only looked at");
  const held = taken(first, FIRST);
  assert.equal(await batons.move(first, held), true);
  assert.equal(batons.guess(HASH), undefined, "its owner is at work");
  assert.equal(await batons.move(held, finished(held)), true);
  assert.deepEqual(batons.guess(HASH), finished(held));
  assert.deepEqual(await batons.probe(PATH), finished(held));
});

test("a stale guess moves no baton and is forgotten", async (t) => {
  const [ours, theirs] = await start(t);
  const held = taken(await born(ours), FIRST);
  await ours.move({ ...held, epoch: 1, owner: "-" as OperationId }, held);
  await ours.move(held, finished(held));
  const guess = ours.guess(HASH) as Baton;
  const seen = (await theirs.probe(PATH)) as Baton;
  await theirs.move(seen, taken(seen, SECOND));
  assert.equal(await ours.move(guess, taken(guess, FIRST)), false);
  assert.equal(ours.guess(HASH), undefined);
  assert.deepEqual(await ours.probe(PATH), taken(seen, SECOND));
});

/** Counts the listings of directories, which cost more than a stat of one name. */
function counting(volume: Volume): { volume: Volume; listed: () => number } {
  let lists = 0;
  const counted = new Proxy(volume, {
    get(target, key) {
      if (key === "list") lists += 1;
      const value: unknown = Reflect.get(target, key, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
  return { volume: counted, listed: () => lists };
}

for (const kind of ["local", "network"] as const)
  test(`on a ${kind} volume, the baton is found even after another replica has moved it`, async (t) => {
    const cleanup = Cleanup.of(t);
    const real = cleanup.closing(await PosixVolume.open(await tempVolume(cleanup), kind, assert.fail as () => never));
    await openFormat(real);
    const { volume, listed } = counting(real);
    const reader = new Batons(volume, NOTHING_RETIRED, 10);
    const writer = new Batons(real, NOTHING_RETIRED, 10);
    assert.equal(await reader.see(PATH), undefined);
    const first = await born(writer);
    assert.deepEqual(await reader.see(PATH), first);
    const listedOnce = listed();
    assert.deepEqual(await reader.see(PATH), first);
    // On a network volume, this host's cache may show a name that is gone, so each probe must list the directory.
    assert.equal(listed() - listedOnce, kind === "local" ? 0 : 1);
    const held = taken(first, FIRST);
    await writer.move(first, held);
    assert.deepEqual(await reader.see(PATH), held, "at work");
    assert.equal(reader.guess(HASH), undefined, "its owner will soon move it");
    await writer.move(held, finished(held));
    assert.deepEqual(await reader.see(PATH), finished(held));
    assert.deepEqual(await reader.see(PATH), finished(held));
  });
