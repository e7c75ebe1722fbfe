import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { chmodSync, globSync, renameSync, statSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { findingsOf } from "../integrity/verify/store.js";
import { historyOf, LOG, toAppend } from "../write/pipeline/queued.js";
import { append, inPlace, withLog } from "./fixture.js";

const OLD_BYTES = 200_000;

async function withLargeLog(t: TestContext) {
  const log = await withLog(t);
  await log.core.write(LOG, randomBytes(OLD_BYTES / 2).toString("hex"));
  const stored = (pattern: string) => globSync(`${log.world.root}/.safefile/${pattern}`);
  const expected = await historyOf(log.core);
  /** Lets another program leave `text` in the log, and appends a line. */
  const appendAfter = async (text: string, core = log.core): Promise<void> => {
    writeFileSync(log.file, text);
    await append(core, "ours\n");
    expected.push(text, `${text}ours\n`);
  };
  return { ...log, stored, expected, appendAfter };
}

test("I4: a line of another program costs its bytes, in journals and in packs", async (t) => {
  const { world, core, text, inode, stored, expected, appendAfter } = await withLargeLog(t);
  const before = inode();
  for (let round = 0; round < 2; round++) {
    const objects = stored("objects/*/*").length;
    for (const line of ["a\n", "b".repeat(30_000), "c\n"]) await appendAfter(text() + line);
    assert.equal(stored("objects/*/*").length, objects, "the log was stored whole");
    assert.deepEqual(await findingsOf(core), []);
    await core.history.settle(undefined);
    assert.deepEqual(await historyOf(core), expected);
  }
  assert.ok(stored("history/packs/*").reduce((sum, name) => sum + statSync(name).size, 0) < OLD_BYTES);
  const other = await world.core();
  await appendAfter(`${text()}d\n`, other);
  assert.deepEqual([await historyOf(core), inode()], [expected, before]);
});

test("I4: a log is stored as it was found, wherever another program has changed it", async (t) => {
  const { core, text, expected, appendAfter } = await withLargeLog(t);
  await appendAfter(`${text()}a\n`);
  await appendAfter(text().replace(/ours\n$/, "earlier\nours\n"));
  await appendAfter(`#${text().slice(1)}b\n`);
  assert.deepEqual(await historyOf(core), expected);
});

test("I4: another program's line is no delta against a damaged revision", async (t) => {
  const { core, text, stored, appendAfter } = await withLargeLog(t);
  writeFileSync(stored("objects/*/*")[0]!, "#", { flag: "r+" });
  await appendAfter(`${text()}a\n`);
  await core.store.check((await core.revisions.find(LOG, 0)).content!);
});

test("a log whose stored copy is damaged is stored again, and keeps its inode", async (t) => {
  const { core, text, inode, stored } = await withLargeLog(t);
  const [before, old] = [inode(), text()];
  writeFileSync(stored("objects/*/*")[0]!, "#", { flag: "r+" });
  const { inPlace: wasInPlace, record } = await append(core, "ours\n");
  assert.deepEqual([wasInPlace, inode(), text() === `${old}ours\n`], [true, before, true]);
  assert.ok(record?.changes[0]?.external, "the live file was not stored again");
  await core.store.check((await core.revisions.find(LOG, 0)).content!);
});

test("a log that is created again gets its last rights, unless the call names a mode", async (t) => {
  const { core, file } = await withLog(t);
  const modeAfter = (intent = inPlace("a\n")) => core.changeAll([intent]).then(() => statSync(file).mode & 0o777);
  chmodSync(file, 0o440);
  await core.remove(LOG);
  assert.equal(await modeAfter(), 0o640);
  renameSync(file, `${file}.1`);
  assert.equal(await modeAfter(), 0o640);
  renameSync(file, `${file}.2`);
  await core.captures.capture({ tree: "" });
  await core.history.settle(undefined);
  assert.equal(await modeAfter(), 0o640);
  await core.remove(LOG);
  assert.equal(await modeAfter({ ...inPlace("a\n"), mode: 0o664 }), 0o664);
  await core.remove(LOG);
  assert.equal(await modeAfter(toAppend("a\n")), 0o644, "the past gives a plain append no bit");
});
