/** Appends and changes of attributes beside a program that has the file open. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import type { TreeIntent } from "../../services/model/large-change.js";
import type { Intent } from "../../services/model/operation-request.js";
import { xattrsAt } from "../../services/volume/xattrs.js";
import { findingsOf } from "../integrity/verify/store.js";
import { refusal, toWrite, World } from "../support/core.js";
import { submit } from "../trees/scenario.js";
import { LOG, toAppend } from "../write/pipeline/queued.js";
import { revisionsOf, toChmod } from "./programs.js";

async function start(t: TestContext, content = "old\n") {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  await core.write(LOG, content);
  const file = `${world.root}/${LOG}`;
  const open = (): number => {
    const fd = fs.openSync(file, "a");
    t.after(() => fs.closeSync(fd));
    return fd;
  };
  const inTree = (intent: Intent) => submit(core, { intents: [], large: { intents: [intent as TreeIntent] } }, "");
  const ways = {
    alone: (intent: Intent) => core.changeAll([intent]),
    "in a transaction": (intent: Intent) => core.changeAll([intent, toWrite("other", "new")]),
    "in a large transaction": inTree,
  };
  return { world, core, file, open, ways, text: () => fs.readFileSync(file, "utf8") };
}

test("I4: attributes are set in place, in each way to commit, so that a program goes on writing", async (t) => {
  const large = "a line\n".repeat(20_000);
  const { core, file, open, ways, text } = await start(t, large);
  const fd = open();
  let expected = large;
  for (const [at, [way, change]] of Object.entries(ways).entries()) {
    const { mtimeNs } = fs.statSync(file, { bigint: true });
    await change(toChmod(LOG, 0o400 + at));
    assert.equal(fs.statSync(file, { bigint: true }).mtimeNs, mtimeNs, way);
    const xattrs = { set: { [`name${at}`]: Buffer.from("value") }, remove: [`name${at - 1}`] };
    await change({ ...toChmod(LOG, 0o440), xattrs, mtimeNs: 1_000_000_000n * BigInt(at + 1) });
    const { mode, mtimeMs, nlink } = fs.statSync(file);
    assert.deepEqual([mode & 0o777, mtimeMs, nlink], [0o440, 1_000 * (at + 1), 1], way);
    assert.deepEqual(Object.keys((await xattrsAt(file)).extended.xattrs), [`name${at}`], way);
    await using live = await core.volume.locate(LOG);
    assert.ok(await core.heads.isLive(await core.revisions.head(LOG), live, await core.volume.stat(live), true), way);
    assert.equal((await revisionsOf(core, LOG))[0], expected, way);
    fs.writeSync(fd, `${way}\n`);
    expected += `${way}\n`;
    assert.equal(text(), expected, way);
  }
  await core.changeAll([toChmod(LOG, 0o600)]);
  assert.deepEqual(await findingsOf(core), []);
});

test("I12: a file with a second hard link is replaced for new attributes, unless it is open", async (t) => {
  const { world, file, open, ways } = await start(t);
  for (const [way, change] of Object.entries(ways)) {
    const twin = `${world.root}/${way}`;
    fs.chmodSync(file, 0o600);
    fs.linkSync(file, twin);
    await change(toChmod(LOG, 0o666));
    assert.deepEqual([fs.statSync(twin).mode & 0o777, fs.statSync(file).mode & 0o777], [0o600, 0o666], way);
  }
  fs.linkSync(file, `${file}.twin`);
  open();
  for (const change of Object.values(ways))
    await assert.rejects(change(toChmod(LOG, 0o600)), /open for writing.*second hard link/);
});

test("I4: a plain append goes in place beside a writer, and replaces the file otherwise", async (t) => {
  const { core, file, open, text } = await start(t);
  const isInPlace = async (line: string): Promise<boolean> => {
    const { ino } = fs.statSync(file);
    const { inPlace = false } = await core.changeAll([toAppend(line)]);
    assert.equal(fs.statSync(file).ino === ino, inPlace);
    return inPlace;
  };
  assert.equal(await isInPlace("one\n"), false);
  fs.appendFileSync(file, "theirs\n");
  assert.equal(await isInPlace("two\n"), true);
  assert.equal(await isInPlace("three\n"), false);
  const fd = open();
  assert.deepEqual([await isInPlace("four\n"), await isInPlace("five\n")], [true, true]);
  fs.writeSync(fd, "later\n");
  assert.equal(text(), "old\none\ntheirs\ntwo\nthree\nfour\nfive\nlater\n");
});

test("I4: where the kernel does not tell of writers, a file that has just grown is not replaced", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ config: { volumeKind: "network" } });
  await core.write(LOG, "old\n");
  fs.appendFileSync(`${world.root}/${LOG}`, "theirs\n");
  const inTransaction = () => core.changeAll([toAppend("new\n"), toWrite("other", "new")]);
  await assert.rejects(inTransaction(), /has just appended to it/);
  fs.utimesSync(`${world.root}/${LOG}`, 1_000, 1_000);
  await inTransaction();
  assert.equal(fs.readFileSync(`${world.root}/${LOG}`, "utf8"), "old\ntheirs\nnew\n");
});

test("I6: an append to an open file is refused where it cannot go in place", async (t) => {
  const { core, file, open, ways, text } = await start(t);
  open();
  const refused = await refusal(ways["in a transaction"](toAppend("new\n")));
  assert.deepEqual([refused.reason, refused.outcome], ["PRECONDITION_FAILED", "NOT_COMMITTED"]);
  assert.match(refused.message, /log open for writing.*part of a transaction/);
  fs.linkSync(file, `${file}.twin`);
  for (const intent of [toAppend("new\n"), { ...toAppend("new\n"), inPlace: true as const }])
    await assert.rejects(core.changeAll([intent]), /open for writing.*second hard link/);
  assert.equal(text(), "old\n");
});
