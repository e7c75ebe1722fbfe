import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { ulid } from "ulid";
import { Incidents } from "../../services/monitoring/incidents/incidents.js";
import { Ledger } from "../../services/monitoring/incidents/ledger.js";
import { watchIncidents } from "../../services/monitoring/incidents/watch.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";

const alarm = {
  ...{ files: 1, deleted: 1, rewritten: 0, isGone: false },
  ...{ captureId: "", snapshot: "", snapshotMs: 0, command: "" },
};

/** A ledger for ten incidents, whose oldest is the open alarm `id`. */
async function withAlarm(t: TestContext) {
  const volume = await PosixVolume.open(await tempVolume(Cleanup.of(t)), "local", assert.ifError);
  const ledger = new Ledger(volume, 10);
  const incidents = new Incidents(ledger, { incidentsPerMinuteMax: 10 }, assert.fail);
  const id = ulid();
  let createTimeMs = 0;
  await incidents.keep(id, { kind: "ALARM", message: "", alarm, createTimeMs });
  const addTen = async () => {
    for (let count = 0; count < 10; count++)
      await incidents.keep(ulid(), { kind: "CLOCK", message: "", createTimeMs: ++createTimeMs });
  };
  return { volume, ledger, incidents, id, addTen };
}

test("interrupted pruning does not reopen a closed alarm", async (t) => {
  const { volume, ledger, incidents, id, addTen } = await withAlarm(t);
  await incidents.end(id);
  const unlink = volume.unlink.bind(volume);
  let removals = 0;
  t.mock.method(volume, "unlink", (name: Parameters<typeof unlink>[0]) =>
    name.at.includes(id) && ++removals === 2 ? Promise.reject(new Error("interrupted")) : unlink(name),
  );
  await assert.rejects(addTen(), /interrupted/);
  assert(!(await ledger.all()).some(({ incident }) => incident.alarm && incident.resolveTimeMs === undefined));
});

test("an alarm that outlasts pruning hides no gap from a watch", async (t) => {
  const { ledger, incidents, addTen } = await withAlarm(t);
  const firstAfter = async (position: string) => {
    for await (const each of watchIncidents(incidents, position, { watchPollMs: 1, watchHeartbeatMs: 0 }, t.signal))
      return each;
    return assert.fail("the watch has ended");
  };
  const { position } = await firstAfter("");
  const alarmMs = (await ledger.all())[0]!.recordedMs;
  // File times are coarse, so go on until all other incidents are later than the alarm.
  do await addTen();
  while ((await ledger.all()).some(({ incident, recordedMs }) => !incident.alarm && recordedMs <= alarmMs));
  const gap = await firstAfter(position);
  assert.equal(gap.event, "gap");
  assert.notEqual((await firstAfter(gap.position)).event, "gap");
});

test("pruning spares an old incident that was recorded or resolved just now", async (t) => {
  const { ledger, incidents, id } = await withAlarm(t);
  for (let createTimeMs = 10; createTimeMs < 19; createTimeMs++)
    await incidents.keep(ulid(), { kind: "CLOCK", message: "", createTimeMs });
  // File times are coarse.
  await sleep(20);
  await incidents.end(id);
  const late = ulid();
  await incidents.keep(late, { kind: "VOLUME", message: "", createTimeMs: 1 });
  const kept = (await ledger.all()).map(({ incident }) => incident.id);
  assert.deepEqual([kept.length, ...kept.slice(-2)], [9, late, id]);
});
