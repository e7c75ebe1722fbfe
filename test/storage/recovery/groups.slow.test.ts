/** What a power cut or a damaged journal leaves of a group. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { groupsOf, historyOf, LOG, queued, toAppend } from "../../write/pipeline/queued.js";
import { beforeCut } from "./after-cut.js";

const TAILS = ["<first>", "<second>", "<third>"];
const live = (root: string): string => readFileSync(path.join(root, LOG), "utf8");

/** Lets `change` damage the journal at the first place where it has `text`. */
function damage(root: string, text: string, change: (journal: Buffer, at: number) => void): void {
  const entries = readdirSync(path.join(root, ".safefile/journal"), { recursive: true, withFileTypes: true });
  const files = entries.filter((each) => each.isFile()).map((each) => path.join(each.parentPath, each.name));
  const file = files.find((each) => readFileSync(each).includes(text)) as string;
  const journal = readFileSync(file);
  change(journal, journal.indexOf(text));
  writeFileSync(file, journal);
}

for (const [size, base] of Object.entries({ small: "0", large: "0".repeat(100_000) }))
  for (const kept of [0, 1, 2, 3])
    test(`I1/I2: a power cut that leaves ${kept} of 3 records of a group gives a ${size} file just those appends`, async (t) => {
      const { core, disk, found } = await beforeCut(t);
      await core.write(LOG, base);
      disk.sync();
      assert.deepEqual(groupsOf(await Promise.all(await queued(core, TAILS.map(toAppend)))), [3]);
      const root = await disk.cut();
      if (TAILS[kept]) damage(root, TAILS[kept], (journal, at) => journal.fill(0, at));
      const next = await found(root);
      await next.replay.runIfNeeded();
      const expected = Array.from({ length: kept + 1 }, (_, count) => base + TAILS.slice(0, count).join(""));
      assert.equal(live(root), expected.at(-1), "I1: the file is not its newest revision");
      await next.changeAll([toAppend("<next>")]);
      assert.deepEqual(await historyOf(next), [...expected, `${expected.at(-1)}<next>`]);
    });

for (const lost of TAILS)
  test(`I18: with the record ${lost} of a group damaged, a replay keeps the change that follows the group`, async (t) => {
    const { core, disk, found } = await beforeCut(t);
    await core.write(LOG, "0");
    disk.sync();
    await Promise.all(await queued(core, TAILS.map(toAppend)));
    await core.write(LOG, "last");
    const root = await disk.cut();
    damage(root, lost, (journal, at) => journal.fill(0, at, at + 1));
    const next = await found(root);
    assert.equal((await next.replay.runIfNeeded())?.leftOut, 0);
    assert.equal(live(root), "last");
    assert.equal((await next.write(LOG, "next")).record?.changes[0]?.revision, 6);
  });

for (const survivor of ["has aborted the first record", "has written the final checkpoint behind the first record"])
  test(`I5: a replay leaves out the rest of a slow group whose survivor ${survivor}`, async (t) => {
    let cut: Promise<string> | undefined;
    let isArmed = false;
    const { core, disk, found } = await beforeCut(t, {
      tamper: {
        rename: async (real, from, to) => {
          if (isArmed && from.at.includes("/staging/")) cut ??= disk.cut();
          await cut;
          return await real.rename(from, to);
        },
      },
    });
    await core.write(LOG, "0");
    disk.sync();
    isArmed = true;
    const [first, , leader] = await Promise.all(await queued(core, TAILS.map(toAppend)));
    assert.ok(first && leader && cut);
    const next = await found(await cut);
    await next.incarnation.enter();
    if (survivor.includes("aborted")) await next.journals.abort(leader.operation, "slow", [first.operation]);
    else
      for await (const scanned of next.journals.scan(core.incarnation.id))
        if (scanned.type === "operation" && scanned.record.operation === first.operation)
          await next.checkpoints.write(core.incarnation.id, { at: scanned.next, isFinal: true, foreignAborts: [] });
    await next.replay.runIfNeeded();
    assert.equal(live(await cut), "0", "I5: a refused change appears");
    await next.changeAll([toAppend("<next>")]);
    assert.deepEqual(await historyOf(next), ["0", "0<next>"]);
  });
