import assert from "node:assert/strict";
import { test } from "node:test";
import { isWithin } from "../../../services/model/paths/path.js";
import { enclosingTrees } from "../../../services/monitoring/audit/enclosing-trees.js";
import type { CallEntry } from "../../../services/monitoring/audit/entry.js";
import { pathMatchOf } from "../../../services/monitoring/audit/path-match.js";
import { fc } from "../../support/properties.js";

const COMMITTED = { outcome: "COMMITTED" } as const;

/** Entries as 0.6.0 writes them, and whether each may have read bank/pay/file. */
const OLD: [rpc: string, entry: Partial<CallEntry>, mayHaveRead: boolean][] = [
  ["ReadFiles", { paths: ["bank"] }, true],
  ["ReadFiles", { paths: ["shop"] }, false],
  ["ReadFiles", { paths: ["shop/1"], pathCount: 101 }, true],
  ["ExportTree", { paths: [""] }, true],
  ["ExportTree", { paths: ["bank"], status: "CANCELLED" }, true],
  ["ExportTree", { paths: ["bank"], status: "UNAVAILABLE", reason: "UNAUTHENTICATED" }, true],
  ["ExportTree", { paths: ["bank"], status: "UNAUTHENTICATED", reason: "UNAUTHENTICATED" }, false],
  ["ExportTree", { paths: ["bank.releases/2/pay"] }, true],
  ["DiffTree", { paths: ["bank/pay"] }, true],
  ["ReadFile", { paths: ["bank"] }, false],
  ["ListFiles", { paths: ["bank"] }, false],
  ["ChangeTree", { paths: ["bank", "copy"], ...COMMITTED }, true],
  ["ChangeTree", { paths: ["bank", "copy"], outcome: "NOT_COMMITTED" }, false],
  ["ChangeTree", { paths: ["copy"], pathCount: 9_000, ...COMMITTED }, true],
  ["StartTreeJob", { paths: ["bank", "copy"] }, true],
  ["StartRestore", { paths: ["bank", "copy"] }, true],
  ["CopyFile", { paths: ["copy"], recovered: true, ...COMMITTED }, true],
  ["WriteFile", { paths: ["copy"], recovered: true, ...COMMITTED }, false],
  ["", { paths: [], status: "UNKNOWN", count: 7 }, true],
];

test("an entry of an older version is a possible read wherever it cannot tell", () => {
  for (const [rpc, entry, mayHaveRead] of OLD) {
    const call: CallEntry = { kind: "call", identity: "", method: rpc && `Service/${rpc}`, paths: [], ...entry };
    assert.equal(pathMatchOf(call, "bank/pay/file"), mayHaveRead ? "possible read" : undefined, JSON.stringify(call));
  }
});

test("a few short subtrees enclose any list of paths", () => {
  const name = fc.constantFrom("a", "b", "c", "d", "e", "long".repeat(60));
  const paths = fc.array(fc.array(name, { minLength: 1, maxLength: 40 }), { maxLength: 60, size: "max" });
  const property = fc.property(paths, (names) => {
    const all = names.map((each) => each.join("/"));
    const trees = enclosingTrees(all);
    assert(all.every((path) => trees.some((tree) => isWithin(path, tree))));
    assert(trees.length <= 16 && trees.join("").length <= 4_096);
  });
  fc.assert(property, { numRuns: 100 });
  assert.deepEqual(enclosingTrees(Array.from({ length: 50 }, (_, at) => `bank/pay/${at}`)), ["bank/pay"]);
});
