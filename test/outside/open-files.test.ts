/** Changes beside a program that has the file open. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { type TestContext, test } from "node:test";
import { rollbackTo } from "../../services/api/recovery/rollback-file.js";
import type { TreeIntent } from "../../services/model/large-change.js";
import type { Intent } from "../../services/model/operation-request.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { xattrsAt } from "../../services/volume/xattrs.js";
import { findingsOf } from "../integrity/verify/store.js";
import { refusal, toRemove, toWrite, World } from "../support/core.js";
import { submit } from "../trees/scenario.js";
import { LOG, toAppend } from "../write/pipeline/queued.js";
import { revisionsOf, toChmod, toPatch } from "./programs.js";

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
  // A shared log gets no further lease, during which a program's open with O_NONBLOCK would fail.
  assert.equal(await isInPlace("three\n"), true);
  await core.write(LOG, text());
  const fd = open();
  assert.deepEqual([await isInPlace("four\n"), await isInPlace("five\n")], [true, true]);
  fs.writeSync(fd, "later\n");
  assert.equal(text(), "old\none\ntheirs\ntwo\nthree\nfour\nfive\nlater\n");
});

test("I4: a patch, a rollback and the steps of a restore leave an open file alone, and a write takes it", async (t) => {
  const { core, file, ways, text } = await start(t);
  const rollback = { ...toRemove(LOG), ...rollbackTo(LOG, await core.revisions.find(LOG, 1)) };
  await core.write(LOG, "newer\n");
  const restore = (intent: Intent, isLarge: boolean) => {
    const change = isLarge ? { intents: [], large: { intents: [intent as TreeIntent] } } : { intents: [intent] };
    return submit(core, { ...change, isRestore: true }, "");
  };
  const changes = [
    ...[toPatch(LOG, "x"), rollback].flatMap((each) => [() => ways.alone(each), () => ways["in a transaction"](each)]),
    ...[{ ...rollback, kind: "RESTORE" as const }, toRemove(LOG)].flatMap((each) => [
      () => restore(each, false),
      () => restore(each, true),
    ]),
  ];
  const fd = fs.openSync(file, "a");
  for (const change of changes) await assert.rejects(change(), /has log open for writing/);
  fs.writeSync(fd, "later\n");
  assert.equal(text(), "newer\nlater\n");
  await core.write(LOG, "taken\n");
  fs.closeSync(fd);
  await ways.alone(rollback);
  assert.equal(text(), "old\n");
});

test("I4: the last check finds a program that has opened the file during the journal's flush", async (t) => {
  const { core, open, text } = await start(t);
  const journal = core.journals.append.bind(core.journals);
  const opening: typeof journal = (...records) => {
    open();
    return journal(...records);
  };
  t.mock.method(core.journals, "append", opening, { times: 1 });
  await assert.rejects(core.changeAll([toPatch(LOG, "x")]), /has log open for writing/);
  assert.equal(text(), "old\n");
});

test("I4: a SQLite database and its side files count as one, and other files with such names do not", async (t) => {
  const { world, core, open } = await start(t);
  const rollback = async (path: FilePath) =>
    core.changeAll([{ ...toRemove(path), ...rollbackTo(path, await core.revisions.find(path, 1)) }]);
  const [db, journal, namesake] = ["db", "db-journal", `${LOG}-journal`] as [FilePath, FilePath, FilePath];
  for (const path of [db, journal, namesake]) {
    await core.write(path, "old");
    await core.remove(path);
  }
  using database = new DatabaseSync(`${world.root}/db`);
  database.exec("pragma journal_mode=wal; create table t(n)");
  await assert.rejects(rollback(journal), /has db\S* open for writing, .* same SQLite database as db-journal/);
  fs.rmSync(`${world.root}/db`);
  await assert.rejects(rollback(db), /has db-(wal|shm) open for writing, .* same SQLite database as db\./);
  open();
  await rollback(namesake);
});

test("I4: where the kernel does not tell of writers, an append goes in place, and a lock counts", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ config: { volumeKind: "network" } });
  const file = `${world.root}/${LOG}`;
  await core.write(LOG, "old\n");
  const { ino } = fs.statSync(file);
  assert.deepEqual([(await core.changeAll([toAppend("new\n")])).inPlace, fs.statSync(file).ino], [true, ino]);
  fs.appendFileSync(file, "theirs\n");
  await core.changeAll([toAppend("new\n"), toWrite("other", "new")]);
  fs.linkSync(file, `${file}.twin`);
  await assert.rejects(core.changeAll([toChmod(LOG, 0o600)]), /does not tell.*second hard link/);

  // The locks of this process do not show to it.
  const script = `const db = new (require("node:sqlite").DatabaseSync)(process.argv[1]);
    db.exec("pragma journal_mode=wal; create table t(n)"); console.log("idle"); process.stdin.on("data", () => db);`;
  const program = spawn(process.execPath, ["-e", script, `${world.root}/db`], { stdio: ["pipe", "pipe", "ignore"] });
  t.after(() => program.kill());
  await once(program.stdout, "data");
  await assert.rejects(core.changeAll([toPatch("db", "x")]), /holds a lock on db\./);
  program.stdin.end();
  await once(program, "exit");
  await core.changeAll([toPatch("db", "x")]);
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
