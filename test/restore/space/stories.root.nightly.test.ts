/** After any mix of work, damage and captures on a tight disk, a restore to the good state destroys and hides nothing. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import { type FilePath, isWithin } from "../../../services/model/paths/path.js";
import { alarmFixture, DAY_MS } from "../../capture/alarms/fixture.js";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { allSnapshots } from "../../history/catalog/fixture.js";
import { all } from "../../support/all.js";
import { Cleanup } from "../../support/cleanup.js";
import type { Core } from "../../support/core.js";
import { FIRST_SEED } from "../../support/seed.js";
import { assertSoundStore, restorerOf } from "./restorer.js";
import { digestOf, FOLDER_FILES, filesIn, Story } from "./story.js";

const MIB = 1024 * 1024;
const STORIES = Number(process.env.SAFEFILE_TEST_STORIES ?? 4);

for (let seed = FIRST_SEED; seed < FIRST_SEED + STORIES; seed++)
  test(`I4: story ${seed}`, { skip: whyNoDisk("ext4") }, (t) => run(t, seed));

/** The live files and the stored revisions of the share. A live file has the revision 0. */
async function contentsOf(core: Core, root: string) {
  const contents = filesIn(`${root}/share`).map((file) => ({
    ...{ path: file.slice(root.length + 1) as FilePath, revision: 0 },
    ...{ digest: digestOf(file), isHead: false },
  }));
  await core.archive.refresh();
  const packed = (await all(core.archive.headsIn("share"))).map(({ path }) => path);
  for (const path of new Set([...packed, ...(await core.journals.unpacked.paths())])) {
    const head = await core.revisions.head(path);
    for await (const { revision, content } of core.revisions.back(path, head)) {
      const isHead = revision === head?.change.revision;
      if (content) contents.push({ path, revision, isHead, digest: Buffer.from(content.sha256).toString("hex") });
    }
  }
  return contents;
}

test("I4: damage without evidence spreads to newer files, and two alarms undo it", { skip: whyNoDisk("ext4") }, (t) =>
  run(t, 13_933_624),
);

test(
  "I4: files that were ruined just before an accident come back, although its alarm opens much later",
  {
    skip: whyNoDisk("ext4"),
  },
  (t) => run(t, 13_595_056),
);

async function run(t: TestContext, seed: number): Promise<void> {
  const { live } = SmallDisk.make(Cleanup.of(t), "ext4", { sizeMiB: 48, mkfs: ["-b", "4096"] });
  const { root, core, clock, capture, alarmsOf } = await alarmFixture(t, FOLDER_FILES, { isUnwrapped: true }, live);
  const story = new Story(`${root}/share`, seed);
  const { random, honest, ruined, told } = story;
  const leaving = async <Result>(freeMib: number, act: () => Promise<Result>): Promise<Result> => {
    await core.volume.syncAll();
    const { bavail, bsize } = fs.statfsSync(root);
    const sizeBytes = Math.floor(bavail * bsize - freeMib * MIB);
    if (sizeBytes > 0) execFileSync("fallocate", ["-l", `${sizeBytes}`, `${root}/filler`]);
    return await act().finally(() => fs.rmSync(`${root}/filler`, { force: true }));
  };
  /** Each half day between two captures, with the ruined contents that the earlier one has seen. */
  const pauses: { timeMs: number; seen: readonly string[] }[] = [];
  let seen: readonly string[] = [];
  const captureWith = async (freeMib: number) => {
    const days = story.pick([0, 0, 0, 0.5]);
    if (days > 0) pauses.push({ timeMs: Date.now(), seen });
    seen = [...ruined];
    clock.aheadMs += days * DAY_MS;
    told.push(`capture with ${freeMib} MiB after ${days} days`);
    await leaving(freeMib, () => capture("share")).catch((error) => assert.equal(error.reason, "VOLUME_FULL", error));
  };
  const meanwhile = async (chance: number) => {
    while (random() < 0.6) story.work();
    if (random() < chance) await captureWith(story.pick([4, 48, 48]));
  };
  await capture("share");
  await meanwhile(0.5);
  for (let left = story.pick([0, 1, 1, 2]); left > 0; left--) for (const _ of story.wave(false)) await meanwhile(0.7);
  for (const _ of story.wave(true)) await meanwhile(0.2);
  await captureWith(story.pick([3, 4, 48]));
  await meanwhile(0);

  const check = (wrong: readonly unknown[], what: string) =>
    assert(wrong.length === 0, `${what}: ${JSON.stringify(wrong.slice(0, 3))}\n${told.join("\n")}`);
  const alarms = await alarmsOf("share");
  check(alarms.length > 0 ? [] : [0], "no alarm opens");
  const snapshots = await allSnapshots(core.history);
  const snapshotOf = (name?: string) => snapshots.find((each) => each.name === name)!;
  const before = await contentsOf(core, root);
  const restore = restorerOf(core);
  // The newest alarm says when an earlier one is open, whose command then follows.
  for (const [at, { snapshot: name, restorePath: tree = "share", message }] of [...alarms.entries()].reverse()) {
    let done: Awaited<ReturnType<typeof restore>> | undefined;
    for (let freeMib = 0.5 + 4 * random() ** 2; !done?.plan; freeMib += 0.5) {
      check(done && (freeMib > 20 || done.error?.reason !== "VOLUME_FULL") ? [done.error] : [], "it is refused");
      done = await leaving(freeMib, () => restore(snapshotOf(name), { path: tree as FilePath, keepTimes: true }));
    }
    const { drops, progress, failures } = done;
    const work = drops.filter(({ signs }) => signs === 0);
    told.push(`${tree} to ${name}: ${drops.length} dropped, ${work.length} as possible work`);
    check(failures, "files fail");
    const after = await contentsOf(core, root);
    const inTree = after.filter(({ path, digest }) => path.startsWith(`${tree}/`) && ruined.has(digest));
    // A good state may hold the deletions of an earlier alarm, and with them the copies that have no evidence.
    const following = message.includes("An earlier alarm is still open") ? alarms.slice(0, at) : [];
    const isLeftForLater = (path: string, digest: string) =>
      story.withoutEvidence.has(digest) && following.some(({ restorePath = "share" }) => isWithin(path, restorePath));
    check(
      inTree.filter(({ path, revision, digest }) => revision === 0 && !isLeftForLater(path, digest)),
      "the good state has ruined files",
    );
    const gone = before.filter(({ digest }) => honest.has(digest) && !after.some((each) => each.digest === digest));
    check(
      gone.filter(({ path }) => !work.some((each) => each.path === path)),
      "work is gone, and was not named",
    );
    const staying = new Set<string>();
    for (const { path, revision, digest, isHead } of inTree)
      for (const { snapshot } of alarms)
        if (isHead || (await core.revisions.numberIn(snapshotOf(snapshot), path)) === revision) staying.add(digest);
    if (gone.length > 0)
      check(
        inTree.filter(({ digest }) => !staying.has(digest)),
        "work was dropped before these",
      );
    assert((progress.filesPossibleWork ?? 0) >= new Set(work.map(({ path }) => path)).size);
    for (const { digest } of gone) honest.delete(digest);
    t.diagnostic(`${tree}: ${drops.length} contents dropped, ${gone.length} honest`);
  }
  // A few files that were ruined in another folder, long before the accident began, are no part of it.
  const beganMs = Math.min(...alarms.map(({ snapshot }) => snapshotOf(snapshot).timeMs));
  const older = new Set(pauses.findLast(({ timeMs }) => timeMs < beganMs)?.seen);
  const isRestored = (file: string) =>
    alarms.some(({ restorePath = "share" }) => file.startsWith(`${root}/${restorePath}/`));
  const isUnrelated = (file: string) => older.has(story.firstDamages.get(file) ?? digestOf(file)) && !isRestored(file);
  check(
    filesIn(`${root}/share`).filter((file) => ruined.has(digestOf(file)) && !isUnrelated(file)),
    "files are still ruined",
  );
  check(
    [...story.settled].filter((file) => !fs.existsSync(file) && !isUnrelated(file)),
    "files are still missing",
  );
  await assertSoundStore(core);
}
