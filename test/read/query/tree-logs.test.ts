import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { ChangesPage, FeedPosition } from "../../../services/index/redis/changes.js";
import type { OperationId } from "../../../services/model/operation.js";
import { type FilePath, isWithin } from "../../../services/model/paths/path.js";
import { TreeLogs } from "../../../services/read/query/state/tree-logs.js";
import { FIRST_SEED } from "../../support/seed.js";

const TREES = ["", "a", "a/b", "c"];
const step = fc.record({
  action: fc.constantFrom("heard", "heard", "heard", "unheard", "missed", "new log", "keep", "keep", "capture"),
  tree: fc.constantFrom(...TREES),
  count: fc.constantFrom(0, 1, 3, 1_200),
});

test("what is kept of a tree has each change and capture of the range that it claims", () => {
  let claimed = 0;
  const property = fc.property(fc.array(step, { minLength: 5, maxLength: 14 }), (steps) => {
    const logs = new TreeLogs();
    let position: FeedPosition = { generation: "0", run: "", sequence: 0 };
    let all: { sequence: number; path: FilePath; isCapture: boolean }[] = [];
    for (const { action, tree, count } of steps) {
      if (action === "keep") logs.keep(tree);
      if (action === "new log") [position, all] = [{ generation: `${position.generation}0`, run: "", sequence: 0 }, []];
      const after = position;
      const added = Array.from({ length: action === "capture" ? 1 : count }, (_, at) => ({
        sequence: after.sequence + 1 + at,
        path: `${tree || "d"}/${at}` as FilePath,
        isCapture: action === "capture",
      }));
      all.push(...added);
      position = { ...after, sequence: after.sequence + added.length };
      const sent = added.slice(action === "missed" ? 1 : 0);
      const page: ChangesPage = {
        position,
        missed: action === "missed",
        hints: sent.flatMap((each) => (each.isCapture ? [] : { ...each, revision: 1, operation: "" as OperationId })),
        captures: sent.flatMap(({ sequence, path, isCapture }) => (isCapture ? { sequence, tree: path } : [])),
      };
      if (action !== "unheard") logs.hear(after, page);
      for (const each of TREES) {
        const kept = logs.of(each, position);
        for (const { sequence, path, isCapture } of kept ? all.slice(kept.from, kept.until) : []) {
          if (isCapture) assert(kept?.captures.some((marker) => marker.sequence === sequence));
          else if (isWithin(path, each)) assert((kept?.paths.get(path) ?? 0) >= sequence);
          claimed += 1;
        }
      }
    }
  });
  fc.assert(property, { seed: FIRST_SEED, numRuns: 60 });
  assert(claimed > 0);
});
