import assert from "node:assert/strict";
import { test } from "node:test";
import type { RevisionInfo } from "../../../services/model/file-info.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { Timeline } from "../../../services/read/query/timeline.js";
import { timeAfter } from "../../../services/storage/protocol/clock.js";
import type { Head } from "../../../services/storage/protocol/heads.js";
import { randomFrom } from "../../storage/protocol/scheduler.js";
import { seeds } from "../../support/seed.js";

const PATH = "f" as FilePath;
const START_MS = Date.UTC(2026, 0, 1);
const HOUR_MS = 3_600_000;
const HISTORIES = 2_000;
const REPLICAS = ["01ARZ3NDEKTSV4RRFFQ69G5FA1", "01ARZ3NDEKTSV4RRFFQ69G5FA2", "01ARZ3NDEKTSV4RRFFQ69G5FA3"];

interface Made {
  readonly trueMs: number;
  readonly timeMs: number;
  readonly isRight: boolean;
}

/** A timeline of one path whose revisions have these dates, oldest first. */
function timelineOf(
  made: readonly { readonly timeMs: number; readonly replica?: string }[],
  volume?: ConstructorParameters<typeof Timeline>[1],
): Timeline {
  const revisions = made.map(({ timeMs, replica = REPLICAS[0] }, at) => {
    const record = { operation: `${replica}.${at + 1}` };
    return { path: PATH, revision: at + 1, kind: "WRITE", timeMs, record } as RevisionInfo;
  });
  const back = async function* () {
    yield* revisions.toReversed();
  };
  const head = async () => ({ change: { path: PATH, revision: revisions.length } }) as unknown as Head;
  return new Timeline({ back, head, gapBefore: async () => undefined, numberIn: async () => 0 }, volume);
}

const dated = (timeMs: number) => ({ timeMs });

/** Several replicas change a path. Their clocks are mostly right, but each may be far off for a while. */
function history(random: () => number): Made[] {
  const clocks = [0, 0, 0];
  const made: Made[] = [];
  let trueMs = START_MS;
  for (let count = 1 + Math.floor(random() * 30); count > 0; count--) {
    trueMs += 1 + Math.floor(random() ** 4 * HOUR_MS);
    const replica = Math.floor(random() * clocks.length);
    const draw = random();
    // Ahead by up to a year, or decades behind, like a host that lost its clock while it was off.
    if (draw < 0.1) clocks[replica] = Math.floor(random() * 9_000 * HOUR_MS) + HOUR_MS;
    else if (draw < 0.15) clocks[replica] = -Math.floor((10 + random() * 40) * 8_766 * HOUR_MS);
    else if (draw < 0.5) clocks[replica] = 0;
    const offMs = clocks[replica] as number;
    const before = made.at(-1);
    made.push({ trueMs, timeMs: timeAfter(trueMs + offMs, before ? [before.timeMs] : []), isRight: offMs === 0 });
  }
  return made;
}

test("at any time, a path holds the revision of that time, or, where a clock was wrong, the last one dated by a right clock", async () => {
  for (const seed of seeds(HISTORIES)) {
    const random = randomFrom(seed);
    const made = history(random);
    const endMs = (made.at(-1)?.trueMs ?? 0) + HOUR_MS;
    const timeline = timelineOf(made);
    for (let look = 0; look < 10; look++) {
      const timeMs = START_MS + Math.floor(random() * (endMs - START_MS - 1));
      const { revision } = await timeline.at(PATH, { timeMs, askedMs: endMs });
      // A revision dated too late counts as made at the time of the next one with a right date.
      const wanted = made.findLastIndex((each) => each.isRight && each.trueMs <= timeMs) + 1;
      const found = revision?.revision ?? 0;
      const label = `seed ${seed}, as of ${timeMs}: ${JSON.stringify(made)}`;
      const isLater = found > wanted && made[found - 1]?.isRight === false && (made[found - 1]?.trueMs ?? 0) <= timeMs;
      assert.ok(found === wanted || isLater, `${found} instead of ${wanted}; ${label}`);
    }
    const now = await timeline.at(PATH, { timeMs: endMs, askedMs: endMs });
    assert.equal(now.revision?.revision, made.length, `seed ${seed}: what is there now is the newest revision`);
  }
});

test("at the point of an operation, a path that it changed holds what the operation left, whatever the dates say", async () => {
  const operation = {
    operation: `${REPLICAS[0]}.2`,
    timeMs: START_MS,
    changes: [{ path: PATH, revision: 2 }],
  } as never;
  const timeline = timelineOf([START_MS + 5, START_MS, START_MS].map(dated));
  const point = { timeMs: START_MS, askedMs: START_MS + HOUR_MS };
  assert.equal((await timeline.at(PATH, { ...point, operation })).revision?.revision, 2);
  assert.equal((await timeline.at(PATH, point)).revision?.revision, 3);
});

test("a revision dated in the future is reported, and counts as no later than the revisions after it", async () => {
  const dates = [START_MS, START_MS + 9_000 * HOUR_MS];
  const askedMs = START_MS + 2 * HOUR_MS;
  const { revision, undated } = await timelineOf(dates.map(dated)).at(PATH, { timeMs: START_MS + HOUR_MS, askedMs });
  assert.deepEqual([revision?.revision, undated?.revision], [1, 2]);
  const record = { timeMs: dates[1], changes: [{ path: PATH, revision: 2 }] } as never;
  assert.equal(await timelineOf([...dates, START_MS + HOUR_MS].map(dated)).timeOf(record, askedMs), START_MS + HOUR_MS);
  assert.equal(await timelineOf(dates.map(dated)).timeOf(record, askedMs), askedMs);
});

/**
 * A path written in the first journal format. Each revision was dated later than the one before it, so one clock that
 * was 400 days ahead moved all later dates too. Each replica last wrote its journal when it made its last revision.
 */
function oldVolume(random: () => number) {
  const made: { trueMs: number; timeMs: number; replica: string }[] = [];
  let trueMs = START_MS;
  for (let count = 2 + Math.floor(random() * 20); count > 0; count--) {
    trueMs += 1 + Math.floor(random() * HOUR_MS);
    const aheadMs = random() < 0.15 ? 400 * 24 * HOUR_MS : 0;
    const replica = REPLICAS[Math.floor(random() * REPLICAS.length)] as string;
    made.push({ trueMs, timeMs: Math.max(trueMs + aheadMs, (made.at(-1)?.timeMs ?? 0) + 1), replica });
  }
  const volume = {
    control: (at: string) => ({ at }),
    list: async () => ["00000001.log"],
    peek: async () => undefined,
    stat: async ({ at }: { at: string }) => {
      const last = made.findLast(({ replica }) => at.includes(replica));
      return { mtimeNs: BigInt(last?.trueMs ?? 0) * 1_000_000n };
    },
  };
  return { made, volume, endMs: trueMs };
}

test("a revision that an earlier version dated in the future counts as old as its replica's journal, and never as older than it is", async () => {
  for (const seed of seeds(HISTORIES)) {
    const random = randomFrom(seed);
    const { made, volume, endMs } = oldVolume(random);
    // The present version continues with right dates.
    const since = [1, 2, 3].map((hours) => ({ trueMs: endMs + hours * HOUR_MS, timeMs: endMs + hours * HOUR_MS }));
    const all = [...made, ...since];
    const timeline = timelineOf(all, volume as never);
    const askedMs = endMs + 4 * HOUR_MS;
    for (let look = 0; look < 10; look++) {
      const timeMs = START_MS + Math.floor(random() * (askedMs - START_MS));
      const { revision, undated } = await timeline.at(PATH, { timeMs, askedMs });
      const found = revision?.revision ?? 0;
      const wanted = all.findLastIndex((each) => each.trueMs <= timeMs) + 1;
      const label = `seed ${seed}, as of ${timeMs}: ${found} instead of ${wanted} of ${JSON.stringify(all)}`;
      assert.ok(found <= wanted, label);
      if (timeMs >= endMs) assert.equal(found, wanted, label);
      else if (found < wanted) assert.ok(undated && undated.revision >= wanted, `not told of; ${label}`);
    }
  }
});
