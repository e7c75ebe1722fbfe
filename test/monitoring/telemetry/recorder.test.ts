import assert from "node:assert/strict";
import { rm, writeFile } from "node:fs/promises";
import test from "node:test";
import { HOUR_MS, MINUTE_MS } from "../../../services/monitoring/report/page.js";
import { ReportRecorder } from "../../../services/monitoring/report/recorder.js";
import { Windows } from "../../../services/monitoring/report/windows.js";
import { figures } from "../../../services/monitoring/telemetry/figures.js";
import { ExpendableFiles } from "../../../services/volume/expendable.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempVolume } from "../../support/volume.js";

test("figures stay in their minutes across pages, a volume that takes none, and a clock that is set back", async (t) => {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const volume = await PosixVolume.open(root, "local", assert.fail);
  cleanup.defer(() => volume.close());
  const startMs = Date.UTC(2026, 0, 1);
  t.mock.timers.enable({ apis: ["Date"], now: startMs });
  const files = new ExpendableFiles(volume, "reports");
  const idle = { journalBytes: 0, replayBytes: 0, operations: 0, waiting: 0, streams: 0, restores: 0 };
  const recorder = new ReportRecorder(files, "01JZZZZZZZZZZZZZZZZZZZZZZZ", "host", () => ({
    state: "SERVING",
    ...idle,
  }));
  await writeFile(`${root}/.safefile/reports`, "in the way");
  const minutes = Array.from({ length: 35 }, (_, at) => at + 1);
  for (const minute of minutes) {
    if (minute === 15) await rm(`${root}/.safefile/reports`);
    figures.add("writtenBytes", minute);
    t.mock.timers.tick(MINUTE_MS);
    await (minute < 15 ? assert.rejects(recorder.tick(), { code: "ENOTDIR" }) : recorder.tick());
  }
  t.mock.timers.setTime(startMs);
  await recorder.tick();
  assert.equal(recorder.pages.size, 1);
  const { steps } = await new Windows(files).read(startMs + HOUR_MS, HOUR_MS, new Map(), t.signal);
  assert.deepEqual(
    steps.slice(0, 35).map(({ sums }) => sums.get("writtenBytes")),
    minutes,
  );
});
