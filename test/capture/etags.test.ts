/** An etag holds as long as the content does. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { toRevision } from "../../services/api/grpc/messages.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { outcomeOf } from "../locks/client-locks/deposed.js";
import { type Core, toWrite, World } from "../support/core.js";
import { writing } from "../trees/scenario.js";
import { capture, plant, settle } from "./engine/fixture.js";

/** The etag of a path, on which a stat, a listing and its revision agree. */
async function etagIn({ files, revisions }: Core, name: string): Promise<string> {
  const path = name as FilePath;
  const { etag, revision } = await files.stat(path);
  assert.equal((await files.peekAnyway(path))?.etag, etag, `the listing of ${path}`);
  if (revision > 0) assert.equal(toRevision("", await revisions.find(path, revision)).etag, etag, path);
  return etag;
}

function writeAt(core: Core, path: string, etag: string, isLarge: boolean): Promise<string> {
  const precondition = { etag, ifRevision: undefined };
  if (!isLarge) return outcomeOf(core, { intents: [toWrite(path, "ours", precondition)] });
  const large = writing({ [path]: "ours" });
  return outcomeOf(core, { large: { ...large, intents: large.intents.map((each) => ({ ...each, precondition })) } });
}

test("an etag holds across captures, a compaction and a restart", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const at = (name: string) => `${world.root}/${name}`;
  for (const name of ["own", "own-touched", "edited", "backdated", "recreated"]) await core.write(name, "own");
  await core.remove("recreated");
  plant(world.root, { new: "new", touched: "new", copied: "new", old: "new", large: Buffer.alloc(17 << 20, 1) });
  plant(world.root, { edited: "outside", backdated: "outside", recreated: "outside" });
  for (const name of ["backdated", "recreated"]) fs.utimesSync(at(name), 1_000, 1_000);
  fs.utimesSync(at("old"), new Date(-1_500), new Date(-1_500));
  fs.utimesSync(at("copied"), 1_000, 1_000);
  fs.symlinkSync("new", at("link"));
  const names = fs.readdirSync(world.root).filter((name) => name !== ".safefile");
  const etagsIn = async (core: Core) => await Promise.all(names.map(async (name) => [name, await etagIn(core, name)]));
  const etags = await etagsIn(core);
  const captureAndCompare = async (): Promise<void> => {
    await settle(world.root);
    await capture(core);
    assert.deepEqual(await etagsIn(core), etags, "after a capture");
    await core.history.compact();
    assert.deepEqual(await etagsIn(core), etags, "after a compaction");
  };
  await captureAndCompare();
  // These get a minor revision, or another inode in the head tables.
  for (const name of ["touched", "own-touched"]) fs.utimesSync(at(name), 2_000, 2_000);
  fs.copyFileSync(at("copied"), at("copy"));
  fs.utimesSync(at("copy"), 1_000, 1_000);
  fs.renameSync(at("copy"), at("copied"));
  await captureAndCompare();
  await core.close();
  const restarted = await world.core({ isUnwrapped: true });
  assert.deepEqual(await etagsIn(restarted), etags, "after a restart");
  for (const [index, [name, etag]] of etags.filter(([name]) => name !== "link").entries())
    assert.equal(await writeAt(restarted, name!, etag!, index % 2 === 0), "OK", name);
});

test("I3: the etag of a captured file matches no later content, although that has its inode, size and time", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  const earlier: string[] = [];
  const assertRefused = async (): Promise<void> => {
    for (const etag of earlier)
      for (const isLarge of [false, true]) assert.equal(await writeAt(core, "f", etag, isLarge), "PRECONDITION_FAILED");
  };
  for (const text of ["one", "two", undefined, "six", "ten"]) {
    await settle(world.root);
    if (!text) {
      fs.renameSync(`${world.root}/f`, `${world.root}/away`);
      await capture(core);
      fs.renameSync(`${world.root}/away`, `${world.root}/f`);
      continue;
    }
    plant(world.root, { f: text });
    fs.utimesSync(`${world.root}/f`, 1_000, 1_000);
    const etag = await etagIn(core, "f");
    await assertRefused();
    if (text === "ten") return assert.equal(await writeAt(core, "f", etag, true), "OK");
    await capture(core);
    assert.equal(await etagIn(core, "f"), etag);
    await assertRefused();
    earlier.push(etag);
  }
});
