import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { SupersededError } from "../../services/jobs/recorder.js";
import { eachOf } from "../../services/model/async/each.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { firstStatus, type RestoreJob, type RestoreLogEntry } from "../../services/restore/job.js";
import { RestoreStore } from "../../services/restore/restore-store.js";
import { RestoreRecorder, UNLOGGED_MAX } from "../../services/restore/run/recorder.js";
import { blank, type RestoreStep } from "../../services/restore/step.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";

const STEP: RestoreStep = { ...blank, path: "file" as FilePath, type: "file", action: "RESTORED" };
const JOB = { id: "job", request: {} } as RestoreJob;
const PLACES = Array.from({ length: 5 * UNLOGGED_MAX }, (_, place) => place);
const PARALLEL = 4;

async function storeOf(cleanup: Cleanup): Promise<RestoreStore> {
  const volume = cleanup.closing(await PosixVolume.open(await tempVolume(cleanup), "local", assert.fail));
  const jobs = new RestoreStore(volume);
  await jobs.create(JOB);
  return jobs;
}

/**
 * A log whose entries each take `turns` of the event loop, in each of which the runner does PARALLEL steps. A disk
 * would set a pace of its own, and a slow one fills every entry whatever the recorder does.
 */
function pacedLog(turns: number) {
  const entries: RestoreLogEntry[] = [];
  const append = async (_job: RestoreJob, entry: RestoreLogEntry): Promise<boolean> => {
    for (let turn = 0; turn < turns; turn++) await nextTurn();
    entries.push(entry);
    return true;
  };
  return { entries, append };
}

for (const turns of [1, 20, UNLOGGED_MAX]) {
  test(`a runner stays a bounded number of steps ahead and writes few entries, if one takes ${turns} turns`, async () => {
    const log = pacedLog(turns);
    const recorder = new RestoreRecorder(log, JOB, firstStatus(JOB));
    // Parallel steps may end in any order.
    const ended: number[] = [];
    await eachOf(PLACES, PARALLEL, async (place) => {
      await nextTurn();
      ended.push(place);
      recorder.add(place, STEP, STEP);
      await recorder.keepUp();
      assert.ok(recorder.progress.filesDone - recorder.status.progress.filesDone < UNLOGGED_MAX + PARALLEL);
    });
    await recorder.flush();
    assert.deepEqual(
      log.entries.flatMap(({ done }) => done),
      ended,
    );
    assert.ok(log.entries.length <= PLACES.length / (UNLOGGED_MAX / 2) + 1, `${log.entries.length} entries`);
  });
}

test("a runner whose entry another one has written is stopped before it is too far ahead", async (t) => {
  const jobs = await storeOf(Cleanup.of(t));
  await new RestoreRecorder(jobs, JOB, firstStatus(JOB)).flush({ takeovers: 1 });
  const recorder = new RestoreRecorder(jobs, JOB, firstStatus(JOB));
  await assert.rejects(
    eachOf(PLACES, 1, (place) => {
      recorder.add(place, STEP, STEP);
      return recorder.keepUp();
    }),
    SupersededError,
  );
  assert.equal(recorder.progress.filesDone, UNLOGGED_MAX);
});

test("the steps of an entry that could not be written go into the next one", async () => {
  const log = pacedLog(1);
  let failures = 1;
  const append: typeof log.append = (...args) =>
    failures-- > 0 ? Promise.reject(new Error("full")) : log.append(...args);
  const recorder = new RestoreRecorder({ append }, JOB, firstStatus(JOB));
  recorder.add(0, STEP, STEP);
  await assert.rejects(recorder.flush({}, { state: "SUCCEEDED" }), /full/);
  recorder.add(1, STEP, STEP);
  await recorder.flush();
  assert.deepEqual(
    log.entries.map(({ done, items, status }) => [done, items.length, status.entry, status.progress.state]),
    [[[0, 1], 2, 1, "RUNNING"]],
  );
});
