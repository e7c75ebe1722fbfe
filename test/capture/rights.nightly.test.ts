/** Who may see and stop captures. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { AdminService, type Capture, CaptureState, isReason, type ReasonName, SafefileClient } from "@safefile/client";
import { collect } from "../clients/fake-server.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import type { Replica } from "../support/replica.js";
import { Guarded } from "../system/guarded.js";

const HOUR_MS = 3_600_000;
const RULES = `
permit (principal in Safefile::Group::"admins", action, resource);
permit (principal in Safefile::Group::"team", action, resource in Safefile::Path::"top");
permit (principal in Safefile::Group::"readers", action == Safefile::Action::"read", resource in Safefile::Path::"top");`;
const CALLERS = { root: ["admins"], amy: ["team"], bob: ["team"], reader: ["readers"], stranger: [] };

const cleanup = Cleanup.of({ after });
let site: Guarded;
let survivor: Replica;
const start = () => site.start({ heartbeatMs: 200, leaseMs: 4_000, volumeLeaseMs: 0 });
const shell = (script: string) => execFileSync("bash", ["-ec", script], { cwd: site.volume });
const refusal = (reason: ReasonName) => (error: unknown) => isReason(error, reason);

function as(token: string, { address } = survivor): SafefileClient {
  return cleanup.closing(new SafefileClient({ address, token, deadlineMs: 120_000 }));
}

const ended = async (captureId: string): Promise<Capture> =>
  (await collect(as("root").captures.watch(captureId))).at(-1)!;

before(async () => {
  site = await Guarded.prepare(cleanup, RULES, CALLERS);
  survivor = await start();
});

test("a capture is its caller's, and is cancelled through any replica", async () => {
  // No capture gets to the end of that file during a test.
  shell("mkdir -p top/slow; echo 1 >top/slow/a; truncate -s 250G top/slow/huge");
  const other = await start();
  const { captureId } = await as("amy", other).captures.start("top/slow");
  await until(async () => (await as("amy").stat("top/slow/a")).revision === 1n);
  await assert.rejects(as("bob").captures.cancel(captureId), refusal("RECOVERY_CAPTURE"));
  assert.deepEqual(await collect(as("bob").captures.list()), []);
  const active = await collect(as("root").captures.list({ activeOnly: true }));
  assert.deepEqual(
    active.map((each) => [each.captureId, each.identity]),
    [[captureId, "token:amy"]],
  );
  await as("amy").captures.cancel(captureId);
  assert.equal((await ended(captureId)).progress?.state, CaptureState.CANCELLED);
  await other.stop();
});

test("a reader sees status and schedules, and neither captures nor schedules", async () => {
  shell("mkdir top/scheduled");
  const reader = as("reader");
  const root = as("root");
  assert.equal((await collect(reader.captures.status("top"))).at(-1)?.event.case, "summary");
  await assert.rejects(collect(reader.captures.status("")), refusal("PERMISSION_DENIED"));
  await assert.rejects(reader.captures.start("top"), refusal("PERMISSION_DENIED"));
  await assert.rejects(as("amy").captures.schedule("top", HOUR_MS), refusal("PERMISSION_DENIED"));

  await root.captures.schedule("top/scheduled", HOUR_MS);
  const last = async () => (await reader.captures.schedules())[0]?.lastCapture;
  await until(async () => (await last())?.progress?.state === CaptureState.SUCCEEDED);
  const { captureId } = (await last())!;
  await assert.rejects(reader.captures.cancel(captureId), refusal("PERMISSION_DENIED"));
  assert.deepEqual(await as("stranger").captures.schedules(), []);
  await assert.rejects(as("stranger").captures.get(captureId), refusal("RECOVERY_CAPTURE"));
  const filter = { identity: "token:root", method: "StartCapture" };
  const { events: audited } = await root.call(AdminService.method.listAuditEvents, filter);
  assert.deepEqual(
    audited.map(({ paths, note }) => [paths, note]),
    [[["top/scheduled"], `by schedule, as job ${captureId}`]],
  );
  await root.captures.unschedule("top/scheduled");
});

test("a capture ends when its caller loses the right to it", async () => {
  const { captureId } = await as("bob").captures.start("top/slow");
  await site.writeTokens(
    Object.fromEntries(Object.entries({ ...CALLERS, bob: [] }).map(([name, groups]) => [name, { groups }])),
  );
  const { progress, error } = await ended(captureId);
  assert.equal(progress?.state, CaptureState.FAILED);
  assert.match(String(error?.message), /token:bob/);
});
