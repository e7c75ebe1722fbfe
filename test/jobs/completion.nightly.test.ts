/** The service says whether a job has done all, and how far a transaction of a restore has come. */
import assert from "node:assert/strict";
import { mkdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { type RestoreProgress, RestoreState, SafefileError } from "@safefile/client";
import { collect } from "../clients/fake-server.js";
import { Cleanup } from "../support/cleanup.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const world = await startWorld(cleanup);

test("an undo that leaves its file alone names it, throws, and has not succeeded", async () => {
  const { client } = world;
  const { operationId } = await client.write("undo/a", "bad");
  await client.append("undo/a", "!");
  const paths: string[] = [];
  const states: RestoreState[] = [];
  const undone = client.runUndo(
    "undo",
    { operationId },
    {
      onItem: ({ path }) => void paths.push(path),
      onProgress: ({ state }) => void states.push(state),
    },
  );
  await assert.rejects(undone, { reason: "JOB_INCOMPLETE", outcome: undefined });
  assert.deepEqual([paths, states.at(-1)], [["undo/a"], RestoreState.PARTIALLY_FAILED]);
});

test("captures and tree jobs are complete, or have the error to raise", async () => {
  const { client, volume } = world;
  await client.write("kinds/a", "a");
  const copy = { action: "copy", path: "kinds", target: "copied", merge: true } as const;
  for (const { progress } of [await client.captures.run("kinds"), await client.treeJobs.run(copy)])
    assert.deepEqual([progress?.complete, progress?.incompleteError], [true, undefined]);

  await client.write("copied/a", "in the way");
  const { jobId, progress } = await client.treeJobs.run(copy);
  assert.equal(progress?.complete, false);
  const { metadata } = SafefileError.fromStatus(progress.incompleteError!);
  assert.deepEqual({ ...metadata }, { job_id: jobId, cause: "failed", failure_reason: "ALREADY_EXISTS" });

  // No capture gets to the end of a file of this size.
  writeFileSync(`${volume}/kinds/huge`, "");
  truncateSync(`${volume}/kinds/huge`, 2 ** 40);
  const started = await client.captures.start("kinds");
  assert.deepEqual([started.progress?.complete, started.progress?.incompleteError], [false, undefined]);
  await client.captures.cancel(started.captureId);
  const last = (await collect(client.captures.watch(started.captureId))).at(-1)!;
  assert.equal(SafefileError.fromStatus(last.progress!.incompleteError!).metadata.cause, "cancelled");
});

test("progress moves before a bulk transaction commits", async () => {
  const { client, volume } = world;
  mkdirSync(`${volume}/bulk`);
  for (let file = 0; file < 7_000; file++) writeFileSync(`${volume}/bulk/${file}`, `${file}`);
  await client.snapshots.create("bulk", "whole");
  rmSync(`${volume}/bulk`, { recursive: true });
  await client.captures.run("bulk");
  const seen: RestoreProgress[] = [];
  await client.runRestore("bulk", {
    tree: true,
    asOf: { snapshot: "whole" },
    onProgress: (each) => void seen.push(each),
  });
  const counts = seen.map(({ filesProcessed }) => Number(filesProcessed));
  assert.deepEqual(
    counts,
    counts.toSorted((one, other) => one - other),
  );
  assert.ok(
    seen.some((each) => each.filesProcessed > each.filesDone && each.bytesProcessed > each.bytesDone),
    `${counts}`,
  );
  assert.equal(seen.at(-1)?.filesProcessed, seen.at(-1)?.filesTotal);
});
