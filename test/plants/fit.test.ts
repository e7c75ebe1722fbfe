/** Only the release tier plants the bugs. A change that makes one of them stale must show at once. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { ROOT } from "../../scripts/test/files.js";
import { plantedIn } from "./copy.js";
import { PLANTS } from "./plants.js";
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
