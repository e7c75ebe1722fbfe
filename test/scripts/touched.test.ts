import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { ROOT, testFiles } from "../../scripts/test/files.js";
import { tierOf } from "../../scripts/test/tiers.js";
import { TOUCHES, touchedBy } from "../../scripts/test/touched.js";

const files = testFiles();
/** What a change selects beside the fast tier. */
const selected = (...changed: string[]): string[] =>
  touchedBy(changed, files)
    .map(({ source }) => source)
    .filter((source) => tierOf(source) !== "fast");

test("each row of the table names sources and tests that exist", () => {
  for (const [from, into] of Object.entries(TOUCHES)) {
    assert(existsSync(path.join(ROOT, from)), from);
    for (const each of into)
      assert(
        files.some(({ source }) => source.startsWith(`test/${each}`)),
        each,
      );
  }
});

test("each folder of the service selects tests beyond the fast tier, and none of the release tier", () => {
  const folders = readdirSync(path.join(ROOT, "services"), { withFileTypes: true }).filter((each) =>
    each.isDirectory(),
  );
  // Generated code changes with `proto/`.
  for (const { name } of folders.filter(({ name }) => name !== "gen")) {
    const tiers = selected(`services/${name}/new.ts`).map(tierOf);
    assert(tiers.length > 0 && !tiers.includes("release"), name);
  }
});

test("a change selects its own folder, the tests that import it, and those beside a fixture", () => {
  assert.deepEqual(selected("CHANGELOG.md"), []);
  const mirror = selected("services/mirror/new.ts");
  assert(mirror.length > 0 && mirror.every((source) => source.startsWith("test/mirror/")));
  assert(selected("test/faults/kill-points.ts").includes("test/faults/kill-points.slow.test.ts"));
  assert.deepEqual(selected("test/crash/zombie.slow.test.ts"), ["test/crash/zombie.slow.test.ts"]);
  assert.deepEqual(selected("test/formats/new.tar.xz"), ["test/formats/formats.slow.test.ts"]);
});
