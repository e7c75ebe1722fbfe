/** The trail tells what happened, and no call reveals or changes more than its rights allow. */
import assert from "node:assert/strict";
import { mkdir, symlink, writeFile } from "node:fs/promises";
import { after, test } from "node:test";
import { timestampNow } from "@bufbuild/protobuf/wkt";
import {
  type AuditEvent,
  CaptureService,
  ErrorReason,
  FileOpsService,
  LockService,
  Outcome,
  RecoveryService,
  SnapshotService,
  type TreeStep,
} from "@safefile/client";
import { Rights } from "../../../services/api/grpc/rights.js";
import { runHere } from "../../clients/in-process.js";
import { now, run, watch } from "../../restore/jobs.js";
import { all } from "../../support/all.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { Guarded } from "../../system/guarded.js";
import { clientOf, eventsOf } from "./events.js";

const RULES = `
permit (principal == Safefile::Identity::"anonymous", action, resource);
permit (principal == Safefile::Identity::"token:amy", action, resource in Safefile::Path::"a");
forbid (principal == Safefile::Identity::"token:amy", action, resource in Safefile::Path::"a/www/admin");
permit (principal == Safefile::Identity::"token:amy", action == Safefile::Action::"write", resource in Safefile::Path::"drop");
permit (principal == Safefile::Identity::"token:cleaner", action == Safefile::Action::"delete", resource in Safefile::Path::"b");`;
const data = Buffer.from("{}");
const denied = { reason: "PERMISSION_DENIED" };

const cleanup = new Cleanup();
after(() => cleanup.end());
const guarded = await Guarded.prepare(cleanup, RULES, { amy: [], cleaner: [] });
const contentRulesFile = `${await tempDir(cleanup)}/rules.yaml`;
await writeFile(contentRulesFile, JSON.stringify({ rules: [{ name: "small", paths: "a/small", sizeBytesMax: 1 }] }));
const replica = await guarded.start({ contentRulesFile });
const ops = clientOf(cleanup, replica);
const amy = clientOf(cleanup, replica, "amy");
const cleaner = clientOf(cleanup, replica, "cleaner");
const command = async (...args: string[]) => (await runHere(args, { SAFEFILE_ADDRESS: replica.address })).stdout;

function lineOf({ method, code, reason, outcome, dryRun, replayed, paths }: AuditEvent): string {
  const unchanged = outcome === Outcome.NOT_COMMITTED;
  const result = code ? ErrorReason[reason] : replayed ? "replayed" : unchanged ? "unchanged" : "ok";
  return [method.split("/")[1], result, dryRun && "dry", ...paths].filter(Boolean).join(" ");
}

/** The entries that `work` leaves. */
async function reported(work: () => Promise<unknown>): Promise<string[]> {
  const startTime = timestampNow();
  const earlier = new Set((await eventsOf(ops, { startTime })).map(({ eventId }) => eventId));
  await work();
  const events = await eventsOf(ops, { startTime });
  return events
    .filter(({ eventId, begun, method }) => !earlier.has(eventId) && !begun && !method.endsWith("AuditEvents"))
    .map(lineOf);
}
const refusalsIn = (lines: string[]) => lines.filter((line) => / [A-Z_]{8,}/.test(line));

test("a large transaction has its sources and targets, the path that was refused, and its repetition", async () => {
  await amy.write("a/site/index", data);
  const copy = (target: string): TreeStep[] => [{ action: "copy", path: "a/site", target }];
  const lines = await reported(async () => {
    await amy.changeTree(copy("a/tried"), { validateOnly: true });
    for (const _ of [1, 2]) await amy.changeTree(copy("a/copy"), { requestId: "copy" });
    await assert.rejects(amy.changeTree(copy("a/www")), denied);
  });
  assert.deepEqual(lines, [
    "ChangeTree ok a/site a/copy a/copy/index",
    "ChangeTree replayed a/site a/copy",
    "ChangeTree PERMISSION_DENIED a/site a/www",
  ]);
  const many = Array.from({ length: 150 }, (_, at): TreeStep => ({ action: "directory", path: `a/many/${at}` }));
  const [line] = await reported(() =>
    assert.rejects(amy.changeTree([...many, { action: "link", path: "a/many/etc", target: "/etc" }]), denied),
  );
  assert.match(line ?? "", /^ChangeTree PERMISSION_DENIED a\/many\/etc a\/many\/0 /);
});

test("each refusal within a job has one entry, and each copy its source", async () => {
  await mkdir(`${guarded.volume}/a/source`);
  await symlink("/etc", `${guarded.volume}/a/source/link`);
  await amy.write("a/source/file", data);
  await amy.snapshots.create("a/source", "source");
  const archive = Buffer.concat(await all(await amy.exportTree("a/source")));
  const point = await now();
  const lines = await reported(async () => {
    await watch(amy, (await amy.importTree("a/imported", archive, { stripComponents: 2 })).restoreId);
    await run(amy, { path: "a/source", tree: true, point, targetPath: "a/restored" });
    await run(amy, { path: "a/source/file", point, targetPath: "a/small/file", dryRun: true });
    await all(
      amy.treeJobs.watch((await amy.treeJobs.start({ action: "copy", path: "a/source", target: "a/copied" })).jobId),
    );
  });
  assert.deepEqual(refusalsIn(lines), [
    "ImportTree PERMISSION_DENIED a/imported/link",
    "StartRestore PERMISSION_DENIED a/restored/link",
    "StartRestore CONTENT_REJECTED dry a/small/file",
    "StartTreeJob PERMISSION_DENIED a/copied/link a/source",
  ]);
  for (const line of [
    "ImportTree ok a/imported/file",
    "StartRestore ok a/source/file a/restored/file",
    "StartRestore unchanged dry a/source/file a/small/file",
  ])
    assert(lines.includes(line), `${line} is not in ${lines.join("; ")}`);
});

test("no dry run, empty act or repetition looks like a change", async () => {
  await ops.write("e/file", data);
  const { lock } = await ops.call(LockService.method.acquireLock, { targets: [{ path: "e/file" }] });
  await ops.call(LockService.method.releaseLock, { lockId: lock?.lockId });
  const start = () => ops.call(CaptureService.method.startCapture, { path: "e", requestId: "once" });
  const captureId = (await start()).capture?.captureId ?? "";
  await all(ops.captures.watch(captureId));
  await ops.snapshots.create("e", "once", { requestId: "once" });
  const { pinRevision, applyRetention, setRetention, purgeRevisions } = RecoveryService.method;
  const lines = await reported(async () => {
    await ops.call(pinRevision, { path: "e/file", revision: 1n, pinned: true, options: { validateOnly: true } });
    await ops.call(pinRevision, { path: "e/file", revision: 1n });
    await ops.call(FileOpsService.method.makeDirectory, { path: "e", allowExisting: true });
    await ops.call(LockService.method.releaseLock, { lockId: lock?.lockId });
    await start();
    await ops.captures.cancel(captureId);
    await ops.captures.unschedule("e");
    await ops.snapshots.create("e", "once", { requestId: "once" });
    await ops.call(SnapshotService.method.deleteSnapshot, { name: "none" });
    await ops.call(setRetention, { removePaths: ["e"] });
    await ops.call(applyRetention, { path: "e" });
    await ops.call(purgeRevisions, { path: "e/file", dryRun: true });
  });
  assert.deepEqual(
    lines.map((line) => line.replace(/^(ReleaseLock \w+).*/, "$1")),
    [
      "PinRevision unchanged e/file",
      "MakeDirectory unchanged e",
      "ReleaseLock unchanged",
      "StartCapture replayed e",
      "CancelCapture unchanged e",
      "DeleteCaptureSchedule unchanged e",
      "CreateSnapshot replayed e",
      "DeleteSnapshot unchanged",
      "SetRetention unchanged e",
      "ApplyRetention unchanged e",
      "PurgeRevisions unchanged dry e/file",
    ],
  );
  assert.match(await command("audit", "--method", "PurgeRevisions"), /PurgeRevisions {2}validated {2}dry run {2}e/);
  assert.match(await command("audit", "--method", "PinRevision"), /unchanged {2}e\/file .*unpin revision 1/);
});

test("a request of many fields that is refused early has its first paths", async () => {
  const operations = Array.from({ length: 6_000 }, (_, at) => ({ path: `big/${at}` }));
  const stranger = clientOf(cleanup, replica, "stranger");
  const [line] = await reported(() =>
    assert.rejects(stranger.call(FileOpsService.method.executeTransaction, { operations })),
  );
  assert.match(line ?? "", /^ExecuteTransaction UNAUTHENTICATED big\/0 big\/1 /);
});

test("the first look at a stream of writes keeps only refusals to itself", () => {
  class Broken extends Rights {
    override forOneOfMany = () => this;
    override admit = () => assert.fail("a broken assumption");
  }
  assert.throws(() => new Broken().tried({}), /a broken assumption/);
});

test("who may delete a snapshot can, and nobody learns a hidden path from one", async () => {
  await ops.write("b/file", data);
  await ops.snapshots.create("b", "old");
  const lines = await reported(async () => {
    await assert.rejects(amy.snapshots.get("old"), { reason: "BACKUP_VERSION" });
    assert.equal((await amy.call(SnapshotService.method.deleteSnapshot, { name: "old" })).snapshot, undefined);
  });
  assert.deepEqual(lines, ["GetSnapshot BACKUP_VERSION b", "DeleteSnapshot PERMISSION_DENIED b"]);
  assert.partialDeepStrictEqual(await cleaner.snapshots.delete("old"), { path: "", pathHidden: true });
  await assert.rejects(ops.snapshots.get("old"), { reason: "BACKUP_VERSION" });
});

test("a copy that merges compares contents, so it needs the right to read its target", async () => {
  await ops.write("drop/offers/bid", data);
  await amy.write("a/guess/bid", data);
  await assert.rejects(
    amy.treeJobs.start({ action: "copy", path: "a/guess", target: "drop/offers", merge: true }),
    denied,
  );
  await all(
    amy.treeJobs.watch((await amy.treeJobs.start({ action: "copy", path: "a/guess", target: "drop/new" })).jobId),
  );
  await ops.stat("drop/new/bid");
});

test("only an administrator's move gives a name a policy that keeps less", async () => {
  await amy.write("a/scratch/file", data);
  await ops.call(RecoveryService.method.setRetention, { policies: [{ path: "a/scratch", keepLast: 2 }] });
  await amy.move("a/scratch", "a/small-move");
  await ops.write("a/scratch/file", data);
  await amy.changeTree([{ action: "move", path: "a/scratch", target: "a/large-move" }]);
  await ops.write("a/scratch/file", data);
  await ops.changeTree([{ action: "move", path: "a/scratch", target: "a/renamed" }]);
  const policies = await ops.getRetention();
  const dailyAt = (path: string) => policies.find((each) => each.path === path)?.keepDaily;
  assert.deepEqual(["a/small-move", "a/large-move", "a/renamed"].map(dailyAt), [30, 30, 0]);
});
