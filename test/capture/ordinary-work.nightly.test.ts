/** Builds, git checkouts and rotating logs beside a schedule. SAFEFILE_TEST_WORK_S sets the length; 3600 is an hour. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { CaptureState, IncidentKind } from "@safefile/client";
import { ROUNDS_MAX } from "../../services/capture/alarms/rounds.js";
import { collect } from "../clients/fake-server.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { tempVolume } from "../support/volume.js";
import { worldOn } from "../support/world.js";

const WORK_MS = 1_000 * Number(process.env.SAFEFILE_TEST_WORK_S ?? 15);
const INTERVAL_MS = Math.max(1_000, WORK_MS / 120);
const STEP_MS = INTERVAL_MS / 3;
const KEEP = { last: 5, hourly: 3 };

/**
 * Of about 3,300 files, a build has 6%, a checkout changes 5%, and the logs are 1%. The first two exceed
 * `alarmFilesMin`.
 */
const SETUP = `mkdir -p docs/{1..25} build logs repo; for d in docs/*; do for n in {1..100}; do echo $d$n > $d/$n; done; done
  cd repo; git init -q -b one; for n in {1..200}; do echo $n > $n.c; done; git add .; git commit -qm one
  git checkout -qb two; rm {1..30}.c; for n in {31..150} {201..230}; do echo two $n > $n.c; done; git add .; git commit -qm two
  git gc -q; cd ..; for n in {1..200}; do echo 0 > build/$n.o; done`;
const WORK = [
  "for n in {1..200}; do echo $STEP $n > build/$n.o; done",
  "git -C repo checkout -q one",
  "cd logs; for l in {a..e}; do for n in 4 3 2 1; do [ ! -e $l.$n ] || mv $l.$n $l.$((n + 1)); done; [ ! -e $l ] || mv $l $l.1; done",
  "rm -f build/{1..120}.o",
  "echo $STEP >> docs/$((STEP % 25 + 1))/$((STEP % 97 + 1)); echo $STEP > docs/new$STEP",
  "for n in {1..50}; do echo $STEP $n > build/$n.tmp; done; cd build; for n in {1..20}; do mv $n.tmp $n.o; done; rm *.tmp",
  "git -C repo checkout -q two",
];

test("ordinary work of other programs raises no alarm, and damage after it does", {
  timeout: WORK_MS + 600_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const git = 'git() { command git -c user.name=test -c user.email=test@example.org -c gc.auto=0 "$@"; }';
  const shell = (script: string, step = 0) =>
    promisify(execFile)("bash", ["-ec", `${git}; STEP=${step}; ${script}`], { cwd: volume });
  await shell(SETUP);
  const { client } = await worldOn(cleanup, volume);
  const alarms = async (unresolvedOnly = false) =>
    (await collect(client.incidents({ unresolvedOnly }))).filter(({ kind }) => kind === IncidentKind.ALARM);
  await client.captures.run("");
  await client.captures.schedule("", INTERVAL_MS, { keep: KEEP });
  const captures = new Map<string, bigint>();
  let step = 0;
  let snapshotsMax = 0;
  const changed = () => [...captures.values()].reduce((sum, each) => sum + each, 0n);
  // The work goes on until a capture has seen it.
  for (const untilMs = performance.now() + WORK_MS; performance.now() < untilMs || changed() === 0n; step++) {
    assert(performance.now() < untilMs + 120_000, "no capture has seen the work");
    await shell(`for l in {a..e}; do echo $STEP >> logs/$l; done; ${WORK[step % WORK.length]}`, step);
    await sleep(STEP_MS);
    assert.deepEqual(await alarms(), []);
    const { captureId = "", progress, error } = (await client.captures.schedules())[0]?.lastCapture ?? {};
    assert.notEqual(progress?.state, CaptureState.FAILED, error?.message);
    if (progress) captures.set(captureId, progress.entriesChanged + progress.entriesDeleted);
    snapshotsMax = Math.max(snapshotsMax, (await client.snapshots.list()).length);
  }
  t.diagnostic(
    `${step} steps, ${captures.size} captures, ${changed()} changed or deleted, up to ${snapshotsMax} snapshots`,
  );
  assert(snapshotsMax <= KEEP.last + KEEP.hourly + ROUNDS_MAX + 1);

  await shell("rm -r docs/{1..9}");
  await client.captures.run("");
  // A scheduled capture may see half of the deletion. A second alarm then replaces the first.
  await until(async () => (await alarms(true)).length === 1);
});
