import assert from "node:assert/strict";
import { test } from "node:test";
import { ulid } from "ulid";
import type { RevisionInfo } from "../../services/model/file-info.js";
import type { OperationId } from "../../services/model/operation.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { directoryThen } from "../../services/past/directory-then.js";
import { sampleRecord } from "../storage/journal/sample.js";

const REMOVED_MS = 1_000_000;

/** The removal of a directory whose entries last changed at `changedMs`. */
function removal(changedMs: number): RevisionInfo {
  const record = sampleRecord(ulid() as OperationId, "r", 0);
  const [change] = record.changes;
  assert(change);
  const path = "old" as FilePath;
  const removed = {
    ...change,
    path,
    content: undefined,
    mtimeNs: BigInt(changedMs) * 1_000_000n,
    directoryMode: 0o750,
  };
  return {
    path,
    kind: "REMOVE_DIRECTORY",
    revision: 1,
    operation: record.operation,
    timeMs: REMOVED_MS,
    sizeBytes: 0,
    mode: 0,
    mtimeNs: undefined,
    sha256: undefined,
    content: undefined,
    record: { ...record, changes: [removed] },
  };
}

const then = (changedMs: number, pointMs: number, isNeeded = false) =>
  directoryThen(
    { revision: undefined, next: removal(changedMs), undated: undefined },
    { timeMs: pointMs, isSeen: false },
    isNeeded,
  );

test("a removed directory existed at the point if its entries last changed clearly before that", () => {
  assert.equal(then(500_000, 600_000)?.mode, 0o750);
  assert.equal(then(500_000, 500_011)?.mode, 0o750);
  assert.equal(then(600_000, 500_000), undefined);
});

test("a directory that changed within a tick of the kernel's clock before the point counts only for its files", () => {
  for (const pointMs of [500_000, 500_010]) {
    assert.equal(then(500_000, pointMs), undefined);
    assert.deepEqual([then(500_000, pointMs, true)?.type, then(500_000, pointMs, true)?.mode], ["directory", 0o750]);
  }
});
