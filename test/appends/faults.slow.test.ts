import assert from "node:assert/strict";
import { readFileSync, truncateSync, utimesSync } from "node:fs";
import { test } from "node:test";
import { snap, textIn } from "../history/snapshots/fixture.js";
import { findingsOf } from "../integrity/verify/store.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { ioError, refusal } from "../support/core.js";
import { startWorld } from "../support/world.js";
import { writeRules } from "../write/content-rules/ruled.js";
import { historyOf, LOG, queued } from "../write/pipeline/queued.js";
import { append, appendUnleased, inPlace, START, withLog } from "./fixture.js";

for (const truncates of [false, true])
  test(`I3: a publisher that wakes late changes nothing${truncates ? ", also after a truncation" : ""}`, async (t) => {
    const { world, core, hook, file, text } = await withLog(t);
    const other = await world.core();
    hook.write = async (write) => {
      await appendUnleased(other, "second\n");
      if (truncates) truncateSync(file, START.length);
      await appendUnleased(other, "third\n");
      return await write();
    };
    assert.equal((await append(core, "first\n")).unpublished, undefined);
    const expected = `${START}${truncates ? "" : "first\nsecond\n"}third\n`;
    assert.equal(text(), expected, "I3: a late publisher has changed the file");
    assert.equal((await other.files.stat(LOG)).externallyChanged, false);
  });

test("I5, I11: a group that meets a full volume waits, is whole in a snapshot, and is finished from the packs", async (t) => {
  const { world, core, hook, text, inode } = await withLog(t);
  const before = inode();
  hook.write = (write) => write(1).then(() => Promise.reject(ioError("ENOSPC")));
  const specs = ["ab", "cd"].map((line) => ({ intents: [inPlace(line)], requestId: line }));
  for (const receipt of await Promise.all(await queued(core, specs))) assert.ok(receipt.unpublished);
  assert.ok((await append(core, "ab", "ab")).unpublished);
  assert.equal((await refusal(append(core, "refused"))).reason, "VOLUME_FULL");
  assert.equal((await core.files.stat(LOG)).sizeBytes, START.length);
  await core.captures.capture({ tree: "" });
  assert.equal(await textIn(core, await snap(core, "s"), LOG), `${START}abcd`);
  await core.history.compact();
  const other = await world.core();
  await append(other, "e");
  assert.deepEqual([text(), inode()], [`${START}abcde`, before]);
  assert.equal((await historyOf(other)).length, 4);
  assert.deepEqual(await findingsOf(other), []);
});

test("I3: the time that a late publisher sets during a comparison is no change from outside", async (t) => {
  const { core, file } = await withLog(t);
  await append(core, "one\n");
  utimesSync(file, 1, 1);
  await using live = await core.volume.locate(LOG);
  const stat = await core.volume.stat(live);
  utimesSync(file, 2, 2);
  assert.ok(await core.heads.isLive(await core.revisions.head(LOG), live, stat));
});

test("I3: a capture that has read a log before an append was published does not take the append back", async (t) => {
  const { core, hook } = await withLog(t);
  await append(core, "one\n");
  hook.write = () => Promise.reject(ioError("ENOSPC"));
  assert.ok((await append(core, "two\n")).unpublished);
  const beforeCommit = async (items: readonly { readonly path: string }[]) => {
    if (items.some(({ path }) => path === LOG)) hook.write = undefined;
  };
  await core.captures.capture({ tree: "", beforeCommit });
  assert.equal(hook.write, undefined);
  assert.equal(await textIn(core, await snap(core, "s"), LOG), `${START}one\ntwo\n`);
  assert.equal((await historyOf(core)).length, 3);
});

test("content rules hold for appends in place, and a rollback undoes one", async (t) => {
  const cleanup = Cleanup.of(t);
  const rules = [
    { name: "small", paths: ["/*.log"], sizeBytesMax: 4 },
    { name: "json", paths: ["/*.json"], format: "json" },
  ];
  const file = await writeRules(await tempDir(cleanup), { "rules.yaml": { rules } });
  const { client, volume } = await startWorld(cleanup, { SAFEFILE_CONTENT_RULES_FILE: file });
  for (const path of ["a.log", "a.json"]) {
    await client.write(path, "1");
    const { result } = await client.append(path, "2", { inPlace: true });
    assert.deepEqual([result.inPlace, result.warnings.length], path === "a.log" ? [true, 0] : [false, 1]);
    await assert.rejects(client.append(path, "three", { inPlace: true }), { reason: "CONTENT_REJECTED" });
    await client.rollback(path, 1);
    assert.equal(readFileSync(`${volume}/${path}`, "utf8"), "1");
  }
});
