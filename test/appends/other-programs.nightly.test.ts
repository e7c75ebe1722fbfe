/** Each change of another program, at each moment after the commit point of an append in place. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { OutsideChangeError } from "../../services/storage/protocol/found.js";
import { findingsOf } from "../integrity/verify/store.js";
import { pretendReboot } from "../storage/recovery/copy.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";
import { historyOf, LOG } from "../write/pipeline/queued.js";
import { append, appendUnleased, START, withLog } from "./fixture.js";

const PROGRAMS: Record<string, (file: string) => void> = {
  appends: (file) => fs.appendFileSync(file, "another line\n"),
  truncates: (file) => fs.truncateSync(file),
  rewrites: (file) => fs.writeFileSync(file, START.toUpperCase().repeat(2)),
  removes: (file) => fs.rmSync(file),
  renames: (file) => fs.renameSync(file, `${file}.1`),
  rotates: (file) => {
    fs.renameSync(file, `${file}.1`);
    fs.writeFileSync(file, "new\n");
  },
};

const textAt = (file: string): string => (fs.existsSync(file) ? fs.readFileSync(file, "utf8") : "");
const inodeAt = (file: string) => fs.statSync(file, { throwIfNoEntry: false })?.ino;

test("I3, I4: an append adds only its own bytes to what another program has left", async (t) => {
  const { world, core, hook, file } = await withLog(t);
  const other = await world.core();
  const reports = t.mock.method(other.journals, "onDamage", () => undefined).mock;
  for (const [name, program] of Object.entries(PROGRAMS))
    for (const owner of ["goes on", "freezes before its write", "freezes after its write"]) {
      const what = `the program ${name}, and the owner ${owner}`;
      await core.write(LOG, START);
      reports.resetCalls();
      let [theirs, rotated, inode] = ["", "", inodeAt(file)];
      hook.write = async (write) => {
        hook.write = undefined;
        const written = owner.includes("after") ? await write() : undefined;
        program(file);
        [theirs, rotated, inode] = [textAt(file), textAt(`${file}.1`), inodeAt(file)];
        if (owner !== "goes on") await appendUnleased(other, "next\n");
        return written ?? (await write());
      };
      const receipt = await append(core, "line\n");
      assert.deepEqual([receipt.inPlace, receipt.unpublished], [true, undefined], what);
      if (owner === "goes on") await append(other, "next\n");
      const isKept = `${theirs}${rotated}`.includes("\nline\n");
      assert.equal(textAt(file), `${theirs}${isKept ? "" : "line\n"}next\n`, what);
      assert.deepEqual([textAt(`${file}.1`), inodeAt(file)], [rotated, inode ?? inodeAt(file)], what);
      const isReported = reports.calls.some((call) => call.arguments[0] instanceof OutsideChangeError);
      assert.equal(isReported, owner !== "goes on" && !isKept, what);
      assert.equal((await historyOf(other)).at(-1), textAt(file), what);
      fs.rmSync(`${file}.1`, { force: true });
    }
  assert.deepEqual(await findingsOf(core), []);
  assert.ok(!fs.existsSync(`${world.root}/.safefile/found`));
});

test("I4: an append that finds no log keeps the one that another program creates at that moment", async (t) => {
  const { core, file, text } = await withLog(t);
  fs.rmSync(file);
  const journal = core.journals.append.bind(core.journals);
  const creating: typeof journal = (...records) => {
    fs.writeFileSync(file, "theirs\n");
    return journal(...records);
  };
  t.mock.method(core.journals, "append", creating, { times: 1 });
  assert.ok((await append(core, "ours\n")).inPlace);
  assert.equal(text(), "theirs\nours\n");
});

test("I4: an append that has found no log goes into the one that a daemon opens before its next attempt", async (t) => {
  const { core, file, text } = await withLog(t);
  fs.rmSync(file);
  let attempts = 0;
  const next = core.incarnation.nextOperation.bind(core.incarnation);
  const daemon = fs.openSync(`${file}.new`, "a");
  t.after(() => fs.closeSync(daemon));
  t.mock.method(core.incarnation, "nextOperation", () => {
    if (++attempts === 2) fs.renameSync(`${file}.new`, file);
    return next();
  });
  assert.ok((await append(core, "ours\n")).inPlace);
  fs.writeSync(daemon, "theirs\n");
  assert.deepEqual([attempts, text()], [3, "ours\ntheirs\n"]);
});

test("I4: a replay leaves what other programs did to logs, and adds only an append that was cut off", async (t) => {
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  const site = { cleanup, volume, redis: [(await startRedis({ cleanup })).url], config: { checkpointMs: 3_600_000 } };
  const replica = await startReplica(site);
  const { client } = connect(cleanup, replica);
  const logs = [];
  for (const [name, program] of Object.entries(PROGRAMS))
    for (const isCutOff of [false, true]) {
      const path = `${name}-${isCutOff}.log`;
      const file = `${volume}/${path}`;
      fs.writeFileSync(file, START);
      const { result } = await client.append(path, "line\n", { inPlace: true });
      logs.push({ file, program, isCutOff, operation: result.operationId });
    }
  await replica.kill();
  const expected = logs.map(({ file, program, isCutOff, operation }) => {
    if (isCutOff) {
      // The power has failed between the record and the write.
      const [baton] = fs.globSync(`${volume}/.safefile/batons/**/*.${operation}.${operation}`);
      fs.renameSync(baton!, `${baton!.slice(0, -operation.length)}-`);
      fs.truncateSync(file, START.length);
    }
    program(file);
    return { file, text: `${textAt(file)}${isCutOff ? "line\n" : ""}`, inode: inodeAt(file) };
  });
  await pretendReboot(volume);
  await startReplica(site);
  for (const { file, text, inode } of expected)
    assert.deepEqual([textAt(file), inodeAt(file)], [text, inode ?? inodeAt(file)], file);
});
