/** The mirror gets each content pack once, keeps it as long as a state needs it, and gives it back. */
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { parseKeys } from "../../services/history/packs/keys.js";
import { Expiry } from "../../services/mirror/expiry.js";
import { isContentKey } from "../../services/mirror/state.js";
import { purge } from "../history/forget/fixture.js";
import { contentPacksOf, LOW, mergeAll, SIZE_BYTES } from "../history/large/fixture.js";
import { listOf, noise } from "../history/packs/fixture.js";
import { findingsOf, flip, revisionOf } from "../integrity/verify/store.js";
import { Fixture, type Member, NEVER, wholeStates } from "./fixture.js";

const NAMES = ["a", "b", "c"];
const OPTIONS = { ...LOW, packKeys: parseKeys("ef".repeat(32)) };

const callsFor = ({ seen }: Member, verb: string): string[] =>
  seen.calls.filter((call) => call.startsWith(`${verb} `) && isContentKey(call.slice(verb.length + 1)));
const inMirror = (scene: Fixture): string[] => scene.files("objects/*").filter((file) => !file.endsWith("-contents"));
const namesIn = (revisions: readonly string[]): string[] => revisions.map((each) => each.slice(0, each.indexOf("=")));

async function filled(t: TestContext) {
  const scene = await Fixture.start(t);
  const one = await scene.member(OPTIONS);
  for (const name of NAMES) {
    await one.write(name, noise(name, SIZE_BYTES));
    await one.ship();
    await mergeAll(one);
    await one.ship();
  }
  return { scene, one };
}

test("merges, a purge and another shipper send no content again, and read none back", async (t) => {
  const { scene, one } = await filled(t);
  await one.remove("b");
  await purge(one, "b");
  await one.ship();
  const two = await scene.member(OPTIONS);
  await two.write("note", "1");
  await two.ship();
  assert.equal(callsFor(one, "put").length, 3);
  assert.deepEqual([callsFor(two, "put"), callsFor(two, "get"), callsFor(two, "stat")], [[], [], []]);
  assert.deepEqual(namesIn(await scene.newest(two)), ["a@1", "c@1", "note@1"]);
  assert.deepEqual([...one.seen.harms, ...two.seen.harms], []);
});

test("expiry removes a content with the last state that has it, and no other", async (t) => {
  const { scene, one } = await filled(t);
  await one.write("d", noise("d", SIZE_BYTES));
  await one.ship();
  for (const name of ["a", "d"]) await one.remove(name).then(() => purge(one, name));
  await one.ship();
  const expiry: Expiry = Reflect.get(one.mirror, "expiry");
  assert(expiry instanceof Expiry);
  for (const { timeMs } of (await one.reader.names()).reverse()) {
    await expiry.removeStates(timeMs, NEVER);
    const needed = new Set<string>();
    for await (const state of wholeStates(one.reader, assert.fail))
      for (const name of namesIn(await scene.revisionsIn(one.reader, state))) needed.add(name);
    assert.equal(inMirror(scene).length, needed.size);
  }
  assert.equal(inMirror(scene).length, 2);
  assert.equal(scene.files("objects/*-contents").length, 1);
});

test("expiry keeps all contents that a state with an unreadable list may have", async (t) => {
  const { scene, one } = await filled(t);
  const [{ timeMs } = assert.fail()] = await one.reader.names();
  const lists = scene.files("objects/*-contents");
  await one.remove("a").then(() => purge(one, "a"));
  await one.ship();
  for (const file of lists) flip(file, 90);
  await (Reflect.get(one.mirror, "expiry") as Expiry).removeStates(timeMs, NEVER);
  assert.equal(inMirror(scene).length, 3);
  await one.mirror.prune(NEVER);
  assert.equal(inMirror(scene).length, 2);
});

test("each side repairs the other", async (t) => {
  const { scene, one } = await filled(t);
  for (const name of NAMES) await one.write(name, "later");
  await one.ship();
  const [first = "", second = ""] = contentPacksOf(scene.world.root);
  const sound = flip(first, SIZE_BYTES / 2);
  rmSync(second);
  assert.deepEqual(
    (await findingsOf(one)).map(({ repaired }) => repaired),
    [true, true],
  );
  assert(readFileSync(first).equals(sound));
  for (const name of NAMES) assert((await revisionOf(one, name, 1)).equals(noise(name, SIZE_BYTES)));

  rmSync(inMirror(scene)[0]!);
  await one.ship();
  assert.match(one.seen.harms.join(), /^has lost objects\//);
  flip(inMirror(scene)[1]!, SIZE_BYTES / 2);
  for (const file of scene.files("objects/*-contents")) flip(file, 90);
  const events = await listOf(one.mirror.verify({ allStates: false, dryRun: false }, NEVER));
  assert.deepEqual(
    events.flatMap((event) => ("finding" in event ? event.finding.repaired : [])),
    [true, true],
  );
  assert.equal((await scene.newest(one)).length, 6);
});

test("a content that is damaged before it is sent makes the state partial, until it is repaired", async (t) => {
  const { scene, one } = await filled(t);
  const before = contentPacksOf(scene.world.root);
  await one.write("d", noise("d", SIZE_BYTES));
  await mergeAll(one);
  flip(contentPacksOf(scene.world.root).find((file) => !before.includes(file))!, 1000);
  await assert.rejects(one.ship(), /lacks objects\//);
  await findingsOf(one);
  await one.ship();
  assert.equal((await scene.newest(one)).length, 4);
});
