/** Only `make plants` plants the bugs. A change that makes one of them stale must show at once. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { ROOT } from "../../scripts/test/files.js";
import { tierOf } from "../../scripts/test/tiers.js";
import { plantedIn } from "./copy.js";
import { GUARDED_BY_GATE, PLANTS, type Plant } from "./plants.js";
import { SUITES } from "./suites.js";

test("each planted bug fits the code", async () => {
  for (const each of PLANTS) await plantedIn(path.join(ROOT, "dist"), each);
});

test("each suite that must find a planted bug exists", () => {
  const sources = Object.values(SUITES).map(({ file }) => file.replace(/\.js$/, ".ts"));
  assert.deepEqual(
    sources.filter((source) => !existsSync(path.join(ROOT, source))),
    [],
  );
});

test("each bug of the commit protocol, the journal and compaction has a suite of the gate, with the gate's counts", () => {
  const isInGate = ({ suite, by }: Plant): boolean =>
    ["fast", "slow"].includes(tierOf(SUITES[suite].file.replace(/\.js$/, ".ts"))) &&
    Object.keys(by?.env ?? SUITES[suite].env).length === 0;
  const editOf = ({ file, text, planted }: Plant): string => JSON.stringify([file, text, planted]);
  const found = new Set(PLANTS.filter(isInGate).map(editOf));
  const missed = PLANTS.filter((plant) => GUARDED_BY_GATE.test(plant.file) && !found.has(editOf(plant)));
  assert.deepEqual(
    missed.map(({ name }) => name),
    [],
  );
});
