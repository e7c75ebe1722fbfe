import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { summaryOf } from "../../scripts/test/failures.js";
import { OUTSIDE_TESTS, runFile } from "../../scripts/test/file-run.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

async function failuresOf(t: TestContext, program: string) {
  // With this variable, Node's test runner refuses to run files from within a test.
  delete process.env.NODE_TEST_CONTEXT;
  const file = `${await tempDir(Cleanup.of(t))}/failing.mjs`;
  writeFileSync(file, `import assert from "node:assert"; import { describe, test } from "node:test"; ${program}`);
  return (await runFile(file, {}, [], t.signal, () => undefined)).failures;
}

test("the summary has file, test, assertion, seed and the command that repeats a failure", async (t) => {
  const failures = await failuresOf(
    t,
    `describe("suite", () => { test("good", () => {}); test("bad", () => assert.strictEqual(1, 2)); });`,
  );
  assert.deepEqual(
    failures.map((each) => each.test),
    ["suite > bad"],
  );
  const env = { SAFEFILE_TEST_SAMPLE: "7", SAFEFILE_TEST_TOUR_STEPS: "a|it's", HOME: "/" };
  const summary = summaryOf([{ source: "test/a.test.ts", env, failures }]);
  assert.match(
    summary,
    /file: +test\/a\.test\.ts\ntest: +suite > bad\nassertion: .*1 !== 2.*failing\.mjs:1.*seed: +7\n/s,
  );
  assert(
    summary.includes(`SAFEFILE_TEST_SAMPLE=7 SAFEFILE_TEST_TOUR_STEPS='a|it'\\''s' make test TESTS=test/a.test.ts\n`),
  );
});

for (const [what, program] of Object.entries({
  "while it loads": `throw new Error("the cause");`,
  "after its last test": `test("good", () => void setTimeout(() => { throw new Error("the cause"); }, 10));`,
}))
  test(`a file that fails ${what} shows the cause`, async (t) => {
    const failures = await failuresOf(t, program);
    assert.equal(failures[0]?.test, OUTSIDE_TESTS);
    assert.match(failures[0].assertion, /the cause/);
  });
