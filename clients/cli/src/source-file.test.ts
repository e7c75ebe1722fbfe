import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { appendFile, chmod, mkdtemp, rm, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { SourceFile } from "./source-file.js";

const BYTES = randomBytes(3 * 1024 * 1024);
const overwrite = (local: string) => writeFile(local, "other bytes", { flag: "r+" });

async function sourceOf(t: TestContext) {
  const directory = await mkdtemp(join(tmpdir(), "safefile-source-"));
  t.after(() => rm(directory, { recursive: true }));
  const local = join(directory, "file");
  await writeFile(local, BYTES);
  return { local, source: await SourceFile.of(local, BYTES.length) };
}

/** Reads into `pieces`, and calls `change` after the first one. */
async function read(source: SourceFile, pieces: Buffer[], change: () => Promise<void>): Promise<void> {
  for await (const piece of source.pieces()) if (pieces.push(Buffer.from(piece)) === 1) await change();
}

for (const [what, change] of Object.entries({
  overwritten: overwrite,
  "appended to": (local: string) => appendFile(local, "more"),
  "cut short": (local: string) => truncate(local, BYTES.length - 1),
}))
  test(`a file that is ${what} while it is read does not give its last piece`, async (t) => {
    const { local, source } = await sourceOf(t);
    const pieces: Buffer[] = [];
    await assert.rejects(
      read(source, pieces, () => change(local)),
      /changed while it was sent/,
    );
    assert.ok(Buffer.concat(pieces).length < BYTES.length);
  });

test("a file whose times change, and not its content, is read whole", async (t) => {
  const { local, source } = await sourceOf(t);
  const pieces: Buffer[] = [];
  await read(source, pieces, () => chmod(local, 0o600));
  assert.ok(Buffer.concat(pieces).equals(BYTES));
});

test("a reading that resumes notices a change of what an earlier one gave", async (t) => {
  const { local, source } = await sourceOf(t);
  for await (const _first of source.pieces()) break;
  await overwrite(local);
  await assert.rejects(source.pieces().next(), /changed while it was sent/);
});

test("a file that changes after its digest was taken is not sent whole", async (t) => {
  const { local, source } = await sourceOf(t);
  await source.sha256(new AbortController().signal);
  await overwrite(local);
  await assert.rejects(source.pieces().next(), /changed while it was sent/);
});
