import assert from "node:assert/strict";
import { appendFileSync, chmodSync, linkSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { findingsOf } from "../integrity/verify/store.js";
import { groupsOf, historyOf, LOG, queued, toAppend } from "../write/pipeline/queued.js";
import { append, inPlace, START, withLog } from "./fixture.js";

test("I5: appends in place at two replicas keep the inode, share commits, and are revisions like any other", async (t) => {
  const { world, core, text, inode } = await withLog(t);
  const other = await world.core();
  const before = inode();
  const first = await append(core, "a", "id");
  await append(other, "b");
  const again = await append(other, "a", "id");
  assert.deepEqual([again.operation, again.inPlace], [first.operation, true]);
  assert.deepEqual(groupsOf(await Promise.all(await queued(core, ["c", "d", "e"].map(inPlace)))), [3]);
  assert.deepEqual([text(), inode()], [`${START}abcde`, before]);
  const history = ["", "a", "ab", "abc", "abcd", "abcde"].map((added) => START + added);
  assert.deepEqual(await historyOf(other), history);
  assert.equal((await other.files.stat(LOG)).revision, 6);
  assert.deepEqual(await findingsOf(core), []);
  await core.changeAll([toAppend("f")]);
  assert.notEqual(inode(), before, "I2: an append without the option has written in place");
});

test("an append replaces the file only where in place is not safe, and says why", async (t) => {
  const { core, file, text, inode } = await withLog(t);
  const check = async (reason?: RegExp): Promise<void> => {
    const [before, inodeBefore] = [text(), inode()];
    const receipt = await append(core, "line\n");
    assert.match(receipt.warnings?.sentences.join() ?? "", reason ?? /^$/);
    assert.deepEqual([text(), inode() === inodeBefore, receipt.inPlace], [`${before}line\n`, !reason, !reason]);
    assert.deepEqual((await historyOf(core)).slice(-2), [before, text()], "I4");
  };
  linkSync(file, `${file}.backup`);
  await check(/second hard link/);
  assert.equal(readFileSync(`${file}.backup`, "utf8"), START);
  await check();
  appendFileSync(file, "of another program\n");
  await check();
  truncateSync(file);
  await core.captures.capture({ tree: "" });
  await check();
  chmodSync(file, 0o4755);
  await check(/special mode bit/);
  rmSync(file);
  writeFileSync(file, "");
  await check();
});

test("of many appends that find no file, one creates it and the others keep it", async (t) => {
  const { core, text } = await withLog(t);
  await core.remove(LOG);
  const receipts = await Promise.all([..."abcdef"].map((line) => append(core, line)));
  assert.deepEqual(new Set(receipts.map((receipt) => receipt.inPlace)), new Set([true]));
  assert.equal([...text()].sort().join(""), "abcdef");
});

test("I2: a reader of the service gets a whole revision while an append is being written", async (t) => {
  const { core, hook } = await withLog(t);
  const seen: number[][] = [];
  hook.write = async (write) => {
    const written = await write(1);
    const { handle, info } = await core.files.open(LOG);
    await handle[Symbol.asyncDispose]();
    seen.push([info.revision, info.sizeBytes - START.length]);
    return written;
  };
  await Promise.all(await queued(core, ["ab", "cd"].map(inPlace)));
  assert.deepEqual(seen.map(String), ["1,0", "1,0", "1,0", "3,4"]);
});
