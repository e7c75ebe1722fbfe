import assert from "node:assert/strict";
import { test } from "node:test";
import { errnoError } from "../../services/errors/index.js";
import { BarrierHeldError } from "../../services/history/coordination/barrier.js";
import type { IncarnationId } from "../../services/model/operation.js";
import { Ledger } from "../../services/monitoring/incidents/ledger.js";
import { Notices } from "../../services/replica/notices.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";

const OTHER = "01ARZ3NDEKTSV4RRFFQ69G5FAV" as IncarnationId;

test("a call that waits for another replica opens no incident about the volume", async (t) => {
  const volume = await PosixVolume.open(await tempVolume(Cleanup.of(t)), "local", assert.ifError);
  const notices = new Notices(new Ledger(volume, 10), { incidentsPerMinuteMax: 10 }, assert.fail);
  const opened: string[] = [];
  notices.incidents.conditionChanged.subscribe(({ message }) => void opened.push(message));
  notices.failed(new BarrierHeldError(OTHER, "noted"));
  assert.equal(opened.length, 0);
  const logged: unknown[] = [];
  notices.volumeFailed.subscribe((cause) => void logged.push(String(cause)));
  for (const call of ["read", "write"]) notices.failed(errnoError("EIO", new Error(`EIO: ${call}`)));
  assert.deepEqual(logged, ["Error: EIO: read"]);
  assert.deepEqual(opened, ["The volume answers with errors. The first was EIO."]);
});

test("a missing file opens an incident about the volume, unless the replica was declared dead", async (t) => {
  const volume = await PosixVolume.open(await tempVolume(Cleanup.of(t)), "local", assert.ifError);
  const notices = new Notices(new Ledger(volume, 10), { incidentsPerMinuteMax: 10 }, assert.fail);
  for (const isDead of [true, false]) {
    const answer = Promise.resolve(isDead);
    notices.isDeclaredDead = () => answer;
    notices.failed(errnoError("ENOENT", new Error("ENOENT: open")));
    await answer;
    assert.equal(notices.incidents.isOpen("VOLUME_UNAVAILABLE"), !isDead);
  }
  await notices.incidents.written();
});
