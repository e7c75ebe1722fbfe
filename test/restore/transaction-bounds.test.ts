import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import { blank, type RestoreStep } from "../../services/restore/step.js";
import { withTransactions } from "../../services/restore/transactions.js";
import { Spill } from "../../services/volume/spill/spill.js";
import type { Volume } from "../../services/volume/volume.js";
import { all } from "../support/all.js";

const MIB = 1024 * 1024;

const stepOf = (sizeBytes: number, more: Partial<RestoreStep> = {}): RestoreStep => ({
  ...blank,
  path: "file" as FilePath,
  type: "file",
  action: "RESTORED",
  sizeBytes,
  change: { kind: "RESTORE" },
  ...more,
});

/** So few steps never reach the volume. */
const grouped = (steps: readonly RestoreStep[], stepsMin: number, isBulk = false) =>
  all(withTransactions(new Spill({} as Volume), steps, stepsMin, isBulk));

test("a transaction ends at 1,000 steps, at 32 MiB, and with its phase; it has each directory before its entries", async () => {
  const transactionsOf = async (steps: readonly RestoreStep[], stepsMin = 2) =>
    (await grouped(steps, stepsMin)).map(({ group }) => group);
  assert.deepEqual(await transactionsOf(Array(1_002).fill(stepOf(0))), [...Array(1_000).fill(0), 1_000, 1_000]);
  assert.deepEqual(await transactionsOf(Array(33).fill(stepOf(MIB - 1024))), [...Array(32).fill(0), 32]);
  const file = stepOf(1);
  const gone = stepOf(0, { change: { kind: "DELETE" } });
  const idle = stepOf(1, { change: undefined });
  const later = { ...file, round: 1 };
  assert.deepEqual(await transactionsOf([idle, idle, gone, gone, file, file, later]), [
    undefined,
    undefined,
    2,
    2,
    4,
    4,
    undefined,
  ]);
  assert.deepEqual(await transactionsOf([stepOf(MIB + 1), file, file]), [0, 0, undefined]);
  const paths = ["a", "b", "a/1", "b/1"] as FilePath[];
  const named = paths.map((path) => stepOf(0, { path }));
  assert.deepEqual(
    (await grouped(named, 2)).map(({ path }) => path),
    paths.toSorted(),
  );
  assert.deepEqual(await grouped(named, 5), named);
});

test("a bulk transaction ends at 8,000 steps and at 256 MiB, and its parts end with it", async () => {
  const firstsOf = async (steps: readonly RestoreStep[]) => {
    const arranged = await grouped(steps, 2, true);
    return (["group", "part"] as const).map((field) => [...new Set(arranged.map((step) => step[field]))]);
  };
  const thousands = Array.from({ length: 9 }, (_, at) => 1_000 * at);
  assert.deepEqual(await firstsOf(Array(8_002).fill(stepOf(0))), [[0, 8_000], thousands]);
  const [groups, parts] = await firstsOf([stepOf(17 * MIB), ...Array(27).fill(stepOf(10 * MIB))]);
  assert.deepEqual(
    [groups, parts?.slice(-4)],
    [
      [0, 25, undefined],
      [21, 24, 25, undefined],
    ],
  );
});
