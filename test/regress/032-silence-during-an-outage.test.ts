import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type Core, ioError, World } from "../support/core.js";

const DEAD_MS = 9_000;
/** Longer than the longest time that one poll may count. */
const PAUSE_MS = 4_000;
const LOOKS = 12;

/** A replica that watches another one. Reads of the volume always succeed, as if from a cache. */
async function watching(t: TestContext, onLink: (pass: (ms: number) => void, target: string) => void) {
  const realNow = performance.now.bind(performance);
  let passedMs = 0;
  const pass = (ms: number): void => {
    passedMs += ms;
  };
  t.mock.method(performance, "now", () => realNow() + passedMs);
  const world = await World.start(t);
  const other = await world.core();
  const observer = await world.core({
    deadMs: DEAD_MS,
    tamper: {
      link: async (real, source, target) => {
        onLink(pass, target.at);
        await real.link(source, target);
      },
    },
  });
  const looks = async (
    count: number,
    meanwhile: () => Promise<unknown> = async () => undefined,
    pauseMs = PAUSE_MS,
  ): Promise<string[]> => {
    const ended: string[] = [];
    for (let at = 0; at < count; at++) {
      pass(pauseMs);
      await meanwhile();
      ended.push(...(await observer.survivor.poll()));
    }
    return ended;
  };
  return { other, looks };
}

const beat = (core: Core) => (): Promise<unknown> => core.incarnation.beat();

test("I7: the silence of a replica during an outage of the volume does not count", async (t) => {
  let isAway = false;
  const { other, looks } = await watching(t, () => {
    if (isAway) throw ioError("Unknown system error -116");
  });
  assert.deepEqual(await looks(LOOKS, beat(other)), [], "it is alive");
  isAway = true;
  assert.deepEqual(await looks(LOOKS), [], "neither can reach the volume");
  isAway = false;
  assert.deepEqual(await looks(2), [], "it may need a moment longer than the observer");
  assert.deepEqual(await looks(LOOKS, beat(other)), [], "it is alive");
  assert.deepEqual(await looks(LOOKS), [other.incarnation.id], "it is silent while the observer reaches the volume");
});

test("I7: the time in which the volume hangs does not count as silence", async (t) => {
  let hangsMs = 0;
  const { other, looks } = await watching(t, (pass) => pass(hangsMs));
  await looks(1, beat(other));
  hangsMs = 10 * DEAD_MS;
  assert.deepEqual(await looks(LOOKS, undefined, 0), []);
});

test("I7/I11: a replica that is silent on a full volume is declared dead", async (t) => {
  const { other, looks } = await watching(t, (_pass, target) => {
    if (target.endsWith(".probe")) throw ioError("ENOSPC");
  });
  await looks(1, beat(other));
  assert.deepEqual(await looks(LOOKS), [other.incarnation.id]);
});
