import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { applyPatch, createPatch, parsePatch } from "diff";
import { announceBuild } from "../../../services/model/build.js";
import { unified } from "../../../services/read/diff/unified.js";
import { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { fc } from "../../support/properties.js";

const NO_LIMIT_MS = 60_000;
const PATH = "my notes.txt";
const diffOf = (base: Buffer | string, target: Buffer | string, searchMsMax = NO_LIMIT_MS) =>
  unified({ path: PATH, base: Buffer.from(base), target: Buffer.from(target), contextLines: 3 }, searchMsMax);

test("git turns the older side into the newer one by each diff, also when the search ran out of time", async (t) => {
  const cwd = await tempDir(Cleanup.of(t));
  const text = fc.string({
    unit: fc.constantFrom("a\n", "ß", "\n", "\r\n", "\r", "\ufeff", "-- a\n", "\\ "),
    maxLength: 30,
  });
  const kinds = new Set<boolean>();
  const applies = fc.asyncProperty(text, text, fc.boolean(), async (base, target, isLate) => {
    fc.pre(base !== target);
    const { diff, isShortest } = diffOf(base, target, isLate ? -1 : NO_LIMIT_MS);
    kinds.add(isShortest);
    await writeFile(`${cwd}/${PATH}`, base);
    execFileSync("git", ["-c", "core.autocrlf=false", "apply", "--whitespace=nowarn"], { cwd, input: diff });
    assert.equal(await readFile(`${cwd}/${PATH}`, "utf8"), target);
  });
  await fc.assert(applies, { numRuns: Number(process.env.SAFEFILE_TEST_DIFFS ?? 100) });
  assert.equal(kinds.size, 2);
});

test("differences that a person cannot see are named", () => {
  assert.equal(diffOf("a\nb\n", "a\r\nb\r\n").note, "Only the line endings differ.");
  assert.equal(diffOf("a\n", "\ufeffa\n").note, "Only the byte-order mark differs.");
  assert.equal(diffOf("a\n", "b\n").note, "");
});

test("any encoding but UTF-8 counts as binary", () => {
  for (const other of [
    Buffer.from("ä\n", "latin1"),
    Buffer.from("a\n", "utf16le"),
    Buffer.from("\ufeffa\n", "utf16le"),
  ])
    assert.partialDeepStrictEqual(diffOf("a\n", other), { binary: true, diff: "" });
});

test("a long diff is cut behind a line", () => {
  const { diff, truncated } = diffOf("", "€€€\n".repeat(200_000), -1);
  assert(truncated && Buffer.byteLength(diff) <= 1024 * 1024 && diff.endsWith("\n+€€€\n"));
});

test("a diff has the hunks that the usual algorithm finds", () => {
  const lines = Array.from({ length: 30 }, (_, at) => `${at}\n`);
  const text = fc.subarray(lines).map((some) => some.join(""));
  const same = fc.property(text, text, fc.nat(4), (base, target, contextLines) => {
    const { diff } = unified(
      { path: "a", base: Buffer.from(base), target: Buffer.from(target), contextLines },
      NO_LIMIT_MS,
    );
    const patch = createPatch("a", base, target, undefined, undefined, { context: contextLines });
    const hunksOf = (each: string) => parsePatch(each)[0]?.hunks ?? [];
    assert.deepEqual(hunksOf(diff), hunksOf(patch));
  });
  fc.assert(same, { numRuns: 300 });
});

test("few changes far apart in very many lines make a short diff", () => {
  const lines = Array.from({ length: 130_000 }, (_, at) => `${at}\n`);
  const changed = lines.toSpliced(129_990, 1).toSpliced(50_005, 3, "new\n").toSpliced(7, 0, "first\n");
  const { diff } = diffOf(lines.join(""), changed.join(""));
  assert.equal(applyPatch(lines.join(""), diff), changed.join(""));
  assert.equal(diff.match(/^[+-][^+-]/gm)?.length, 6);
});

test("millions of lines are compared in a small heap", async () => {
  const sides = [
    ["0\n", "1\n"],
    ["\n", "\r\n"],
    ["a\n", "a\nb\n"],
  ];
  for (const [base, target] of sides.map((pair) => pair.map((line) => Buffer.alloc(8_000_000, line)))) {
    announceBuild();
    const worker = new Worker(new URL("../../../services/read/diff/worker.js", import.meta.url), {
      workerData: { path: PATH, base, target, contextLines: 3 },
      resourceLimits: { maxOldGenerationSizeMb: 96 },
    });
    assert.equal((await once(worker, "message"))[0].truncated, true);
  }
});
