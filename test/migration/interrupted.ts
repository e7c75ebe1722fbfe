/** Opens each state in which a kill or a power cut can leave the migration of a stored volume. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { type Cut, Disk, whyNoDisk } from "../faults/disk.js";
import { IN_ANOTHER_BOOT } from "../formats/elsewhere.js";
import { answersIn, assertWhole, type Stored, storedAs, unpack } from "../formats/stored.js";
import { SETTINGS, Site } from "../integrity/repair/site.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { runReplicasAsRoot } from "../support/replica.js";
import { sampleOf } from "../support/seed.js";
import { tempVolume } from "../support/volume.js";
import { flush } from "../support/world.js";
import { digestOf, stepThrough } from "./steps.js";

const TIMEOUT_MS = 1_800_000;
/** The steps go on for so long after the format has changed, until that change is durable. */
const STEPS_AFTER = 4;

/** Gives the directory into which the archive was unpacked, as one step has left it. */
type State = (cleanup: Cleanup) => string;

/** Opens one in `every` of the states that differ. */
export async function openEach(t: TestContext, stored: Stored, states: readonly State[], every = 1): Promise<void> {
  const redis = await startRedis({ cleanup: Cleanup.of(t) });
  const seen = new Set<string>();
  for (const state of sampleOf(states, every)) {
    const cleanup = new Cleanup();
    try {
      const top = state(cleanup);
      const digest = digestOf(top);
      if (seen.has(digest)) continue;
      seen.add(digest);
      const volume = stored.beside ? `${top}/tree` : top;
      const historyRoot = stored.beside === "history" ? `${top}/history` : undefined;
      await flush(redis);
      await using served = await new Site(volume, redis.url, { historyRoot, volumeKind: "local" }).serve();
      await assertWhole(served.client, volume, stored, answersIn(top));
    } catch (cause) {
      throw new Error(`after step ${states.indexOf(state) + 1} of ${states.length}`, { cause });
    } finally {
      await cleanup.end();
    }
  }
  t.diagnostic(`${states.length} steps; ${seen.size} different states were opened`);
}

/** Copies `top` as it is now, as a kill would leave it. */
export function copyOf(top: string, copy: string): State {
  execFileSync("cp", ["-a", top, copy]);
  return (cleanup) => {
    cleanup.defer(() => rmSync(copy, { recursive: true }));
    return copy;
  };
}

/** Migrates an archive in `top`, and takes a state after each call that changes it. */
async function statesOf(cleanup: Cleanup, stored: Stored, top: string, take: (step: number) => State, under: string[]) {
  const volume = unpack(stored, top);
  execFileSync("sync", ["--file-system", top]);
  const historyRoot = stored.beside === "history" ? `${top}/history` : undefined;
  const redis = [(await startRedis({ cleanup })).url];
  const config = { ...SETTINGS, historyRoot, volumeKind: "local" };
  const states: State[] = [];
  let stepsAfter = 0;
  await stepThrough({ cleanup, volume, redis, config, under }, () => {
    states.push(take(states.length));
    if (JSON.parse(readFileSync(`${volume}/.safefile/format`, "utf8")).version === 5) stepsAfter++;
    return stepsAfter === STEPS_AFTER;
  });
  assert(states.length > 2 * STEPS_AFTER, "the migration's calls were seen");
  return states;
}

export function testInterruptions(names: readonly string[], every: number): void {
  // The stored volumes belong to root.
  runReplicasAsRoot();
  const which = every === 1 ? "each of its steps" : "a sample of its steps";
  for (const stored of names.map(storedAs)) {
    test(`the migration of ${stored.name} is killed at ${which}`, { timeout: TIMEOUT_MS }, async (t) => {
      const cleanup = Cleanup.of(t);
      const [top, copies] = [await tempVolume(cleanup), await tempVolume(cleanup)];
      const states = await statesOf(cleanup, stored, top, (step) => copyOf(top, `${copies}/${step}`), []);
      await openEach(t, stored, states, every);
    });

    test(`the migration of ${stored.name} loses power at ${which}`, {
      timeout: TIMEOUT_MS,
      skip: whyNoDisk("ext4"),
    }, async (t) => {
      const cleanup = Cleanup.of(t);
      const disk = Disk.make(cleanup, "ext4");
      const top = `${disk.live}/top`;
      mkdirSync(top);
      const stateOf =
        (cut: Cut): State =>
        (own) =>
          `${cut.mount(own)}/top`;
      const states = await statesOf(cleanup, stored, top, () => stateOf(disk.cut()), IN_ANOTHER_BOOT);
      await openEach(t, stored, states, every);
    });
  }
}
