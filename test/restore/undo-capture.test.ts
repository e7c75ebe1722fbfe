import assert from "node:assert/strict";
import { test } from "node:test";
import { amongTrees } from "../../services/model/captured-state.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { OperationRecord } from "../../services/model/record.js";
import { UndoCapture } from "../../services/restore/undo/undo-capture.js";

test("only a capture that had ended before a file was found proves that the file is new", async () => {
  const state = { uncaptured: [], leftOut: 0, beginMs: 100, timeMs: 200, endMs: 300, lastMs: 300 };
  const history = { catalog: async () => amongTrees([{ path: "t", exclude: [], states: [state] } as never]) };
  // An operation with only minor revisions, and one of a capture that has run beside this first one.
  for (const timeMs of [250, 400]) {
    const record = { operation: "any", timeMs, traceId: "0".repeat(32), changes: [] } as unknown as OperationRecord;
    const undo = await UndoCapture.of({ history } as never, record);
    const answers = await Promise.all([100, 250, 301].map((foundMs) => undo.wasAbsent("t/a" as FilePath, foundMs)));
    assert.deepEqual(answers, [false, false, true]);
  }
});
