import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ManagedPaths } from "../../../services/past/managed-paths.js";
import { Timeline } from "../../../services/read/query/timeline.js";
import { ExportPlan } from "../../../services/restore/tar/export-plan.js";
import { objectNameOf } from "../../../services/storage/objects/store.js";
import { Spill } from "../../../services/volume/spill/spill.js";
import { flip, stored } from "../../integrity/verify/store.js";
import { type Core, ioError, refusal, toWrite } from "../../support/core.js";
import { statesOf } from "../../support/states.js";
import { prune, textOf, upTo } from "../kept.js";
import { fixtures, flipRecord, liveOf, logOf, loseIndex, write } from "./fixture.js";

const fixture = fixtures();
const A = "a" as FilePath;

/** Revisions 1 and 2 of `a` in the first segment, 3 and 4 in the second, and so on. Returns the segments. */
async function inSegments(root: string, writer: Core, count: number): Promise<string[]> {
  for (const segment of upTo(count)) {
    if (segment > 1) writer.writer.seal();
    await write(writer, "a", [2 * segment - 1, 2 * segment]);
  }
  await writer.checkpointer.run();
  return stored(root, `journal/${writer.incarnation.id}/*`);
}

const SEGMENT_DAMAGES: Record<string, [damage: (segments: string[]) => void, log: string]> = {
  "a zeroed block": [([, file]) => writeFileSync(file!, readFileSync(file!).fill(0, 0, 64)), "1 2 ?3 4 5 6"],
  "a cut": [([, file]) => truncateSync(file!, readFileSync(file!).indexOf(textOf("a", 4))), "1 2 3 ?4 5 6"],
  "a deleted segment": [([, file]) => rmSync(file!), "1 2 ?3 ?4 5 6"],
  "a deleted first segment": [([file]) => rmSync(file!), "?1 ?2 3 4 5 6"],
  "a copy of another segment": [([first, file]) => writeFileSync(file!, readFileSync(first!)), "1 2 ?3 ?4 5 6"],
};

for (const [what, [damage, log]] of Object.entries(SEGMENT_DAMAGES))
  test(`I18: ${what} in a journal costs its revisions, and a survivor, the index and compaction go on`, async (t) => {
    const { root, writer, start } = await fixture(t);
    damage(await inSegments(root, writer, 3));
    await loseIndex(writer);
    const core = await start();
    assert.equal(await logOf(core, "a"), log);
    await core.survivor.end(writer.incarnation.id);
    await core.history.compact();
    assert.deepEqual(stored(root, `journal/${writer.incarnation.id}`), []);
    assert.notDeepEqual(stored(root, "found/*.log"), []);
    assert.match(String(core.logged), /records \d to \d are lost/);
    await loseIndex(core);
    const later = await start();
    await write(later, "a", [7]);
    assert.equal(await logOf(later, "a"), `${log} 7`);
  });

const CHECKPOINT_DAMAGES: Record<string, (file: string, older: Buffer) => unknown> = {
  flipped: (file) => flip(file, 10),
  cut: (file) => truncateSync(file, 20),
  deleted: (file) => rmSync(file),
  older: (file, older) => writeFileSync(file, older),
};

for (const [what, damage] of Object.entries(CHECKPOINT_DAMAGES))
  test(`I18: a final checkpoint that is ${what} costs nothing, and stops no compaction`, async (t) => {
    const { root, writer, start } = await fixture(t);
    await inSegments(root, writer, 1);
    const file = `${root}/.safefile/checkpoints/${writer.incarnation.id}`;
    const older = readFileSync(file);
    await write(writer, "a", [3, 4]);
    const core = await start();
    await core.survivor.end(writer.incarnation.id);
    damage(file, older);
    await core.history.compact();
    assert.deepEqual([await logOf(core, "a"), stored(root, `journal/${writer.incarnation.id}`)], ["1 2 3 4", []]);
  });

const foundTexts = (root: string): string[] =>
  stored(root, "found/*objects*")
    .map((file) => readFileSync(file, "utf8"))
    .sort();

test("I18: the object of a lost record is kept for a person", async (t) => {
  const { root, writer, start } = await fixture(t);
  const [, segment] = await inSegments(root, writer, 3);
  rmSync(segment!);
  const core = await start();
  await core.survivor.end(writer.incarnation.id);
  await core.history.compact();
  assert.deepEqual(foundTexts(root), [textOf("a", 3)]);
});

test("I19: the object of a lost record is kept, although a cache still has that record", async (t) => {
  const { root, writer } = await fixture(t);
  rmSync((await inSegments(root, writer, 3))[1]!);
  await writer.history.compact();
  assert.deepEqual(foundTexts(root), [textOf("a", 3)]);
});

for (const teller of ["a baton", "a record", "a record that is packed first", "nothing"] as const)
  test(`I19: objects behind a crashed replica's checkpoint, if ${teller} tells of a loss`, async (t) => {
    const { root, writer, start } = await fixture(t);
    const [segment = ""] = await inSegments(root, writer, 1);
    const { offset } = writer.writer.end;
    const isLost = teller !== "nothing";
    if (isLost) {
      await write(writer, "a", [3, 4, 5]);
      truncateSync(segment, offset);
    } else {
      // A crash between an object and its record leaves this.
      const object = `${root}/.safefile/${objectNameOf(`${writer.incarnation.nextOperation()}.0`)}`;
      mkdirSync(dirname(object), { recursive: true });
      writeFileSync(object, "never acknowledged");
    }
    const core = await start();
    if (teller.startsWith("a record")) await write(core, "a", [8]);
    if (teller === "a record that is packed first") await core.history.compact();
    await core.survivor.end(writer.incarnation.id);
    // Another replica leaves the record of `core` in its journal.
    await (teller === "a record" ? await start() : core).history.compact();
    assert.deepEqual(foundTexts(root), isLost ? [textOf("a", 3), textOf("a", 5)] : []);
    assert.deepEqual(stored(root, `objects/*/${writer.incarnation.id}*`), []);
  });

for (const [hasIndex, log] of [
  [true, "1 2 ?3 ?4 5=4 6 x7"],
  [false, "1 2 ?3 4 5=6 x6"],
] as const)
  test(`I18: a file whose newest records are lost is read, replaced and deleted, ${hasIndex ? "with" : "without"} the index`, async (t) => {
    const { root, writer, start } = await fixture(t);
    rmSync((await inSegments(root, writer, 2))[1]!);
    if (!hasIndex) await loseIndex(writer);
    const core = await start();
    await core.survivor.end(writer.incarnation.id);
    await core.history.compact();
    assert.equal(await liveOf(core, "a"), textOf("a", 4));
    assert.equal((await core.files.stat(A)).revision, 0);
    assert.equal((await refusal(core.write("a", "", "", { ifRevision: 2 }))).reason, "PRECONDITION_FAILED");
    await write(core, "a", [6]);
    await core.remove("a");
    assert.equal(await logOf(core, "a"), log);
    await core.history.compact();
    assert.equal(await logOf(await start(), "a"), log);
  });

test("I18: retirement keeps the baton that alone tells of a lost head, also between packed records", async (t) => {
  const { root, writer, start } = await fixture(t);
  await write(writer, "a", [1, 2]);
  await write(writer, "b", [1]);
  flipRecord(root, "a", 2);
  const core = await start();
  await core.survivor.end(writer.incarnation.id);
  await prune(core);
  assert.equal(core.history.retirement.retired, 1);
  await loseIndex(core);
  assert.equal(await logOf(await start(), "a"), "1 ?2");
});

test("I18: a stopped change does not take the place of a lost one", async (t) => {
  let isRefused = false;
  const { root, writer, start } = await fixture(t, {
    tamper: {
      rename: (real, from, to) =>
        isRefused && to.at.endsWith("/a") ? Promise.reject(ioError("EACCES")) : real.rename(from, to),
    },
  });
  await write(writer, "a", [1]);
  isRefused = true;
  await refusal(writer.write("a", textOf("a", 99)));
  isRefused = false;
  await write(writer, "a", [2, 4, 5]);
  for (const revision of [2, 4]) flipRecord(root, "a", revision);
  assert.equal(await logOf(await start(), "a"), "1 ?2 ?3 4=5");
});

test("I18: a point in time at which a file may have had a lost revision is not answered with an older one", async (t) => {
  const { root, writer, start } = await fixture(t);
  const times: number[] = [];
  for (const revision of upTo(3)) times.push((await writer.write("a", textOf("a", revision))).record?.timeMs ?? 0);
  flipRecord(root, "a", 2);
  const timeline = new Timeline((await start()).revisions);
  const at = async (timeMs = 0) => (await timeline.at(A, { timeMs, askedMs: Date.now() })).revision?.revision;
  assert.deepEqual([await at(times[0]), await at(times[2])], [1, 3]);
  await assert.rejects(at(times[1]), /Revision 2 of a is lost/);
});

test("I18: an export names the file whose revision is lost, and takes the others", async (t) => {
  const { root, writer, start } = await fixture(t);
  for (const path of ["a", "b"]) await write(writer, path, [1, 2]);
  const timeMs = (await writer.revisions.find("b" as FilePath, 2)).timeMs;
  for (const path of ["a", "b"]) await write(writer, path, [3]);
  flipRecord(root, "a", 2);
  const core = await start();
  const managed = new ManagedPaths(core.index, core.tails, core.revisions);
  const parts = { ...core, managed, timeline: new Timeline(core.revisions), states: statesOf(core) };
  const request = { path: "" as const, point: { timeMs, askedMs: Date.now() }, include: [], exclude: [] };
  const planOf = (allowIncomplete: boolean) => new ExportPlan(parts, { ...request, allowIncomplete }, t.signal);
  await using spill = new Spill(core.volume);
  await assert.rejects(planOf(false).select(spill).next(), /Revision 2 of a is lost/);
  const plan = planOf(true);
  assert.deepEqual(
    (await Array.fromAsync(plan.select(spill))).map((each) => [each.path, each.from === "revision" && each.revision]),
    [["b", 2]],
  );
  assert.match(String(plan.warnings.sentences), /^a had a revision then that is lost/);
});

test("I18: a journal that cannot be read for the moment is no loss", async (t) => {
  const { root, writer, start } = await fixture(t);
  const [, segment] = await inSegments(root, writer, 2);
  let isFailing = false;
  const core = await start({
    tamper: {
      openFollowed: (real, name) =>
        isFailing && name.at.endsWith(basename(segment!)) ? Promise.reject(ioError("EIO")) : real.openFollowed(name),
    },
  });
  isFailing = true;
  await assert.rejects(core.history.compact(), { code: "EIO" });
  assert.equal((await refusal(core.write("a", "x"))).reason, "VOLUME_UNAVAILABLE");
  isFailing = false;
  await core.history.compact();
  assert.deepEqual([await logOf(core, "a"), stored(root, "found/*")], ["1 2 3 4", []]);
});

test("I18: a replay after a power cut keeps the revisions around lost ones, and the live files", async (t) => {
  const { root, writer, start } = await fixture(t);
  await write(writer, "a", upTo(6));
  await write(writer, "b", [1, 2]);
  await write(writer, "c", [1]);
  flipRecord(root, "a", 4);
  flipRecord(root, "b", 2);
  // The cut has emptied two files, and the disk has lost the content of one of them.
  for (const path of ["a", "c"]) writeFileSync(`${root}/${path}`, "");
  for (const file of stored(root, "objects/*/*")) if (readFileSync(file, "utf8") === textOf("c", 1)) rmSync(file);
  await loseIndex(writer);
  const core = await start({ bootId: "after-the-cut" });
  assert.deepEqual(await core.replay.runIfNeeded(), { paths: 3, republished: 1, leftOut: 0 });
  assert.deepEqual([await liveOf(core, "a"), await liveOf(core, "b")], [textOf("a", 6), textOf("b", 2)]);
  assert.deepEqual([await logOf(core, "a"), await logOf(core, "b")], ["1 2 3 ?4 5 6", "1 ?2"]);
  assert.match(String(core.logged), /revision 1 of c is damaged/);
  for (const path of ["a", "b", "c"]) await core.remove(path);
});

test("I18: the files of a committed transaction whose record is lost are kept, and its paths are free", async (t) => {
  const { root, writer, start } = await fixture(t);
  for (const path of ["a", "b"]) await write(writer, path, [1]);
  const dying = await start({
    tamper: {
      rename: (real, from, to) =>
        from.at.includes("committed/") ? Promise.reject(ioError("EACCES")) : real.rename(from, to),
    },
  });
  await dying.changeAll(["a", "b"].map((path) => toWrite(path, textOf(path, 2))));
  flipRecord(root, "a", 2);
  const core = await start();
  await core.survivor.end(dying.incarnation.id);
  const kept = stored(root, "found/*/*").map((file) => readFileSync(file, "utf8"));
  assert.deepEqual(kept, [textOf("a", 2), textOf("b", 2)]);
  for (const path of ["a", "b"]) await core.remove(path);
});
