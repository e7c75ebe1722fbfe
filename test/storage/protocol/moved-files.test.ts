/** A file that moves keeps its inode: by a second name, and where the kernel refuses that, in the place of its copy. */
import assert from "node:assert/strict";
import { appendFileSync, linkSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { moveOf } from "../../../services/api/file-ops/move-file.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ANYTHING } from "../../../services/trees/expansion.js";
import { ioError, refusal, type Tamper } from "../../support/core.js";
import { beforeCut } from "../recovery/after-cut.js";

const toMove = (source: string, target: string) =>
  moveOf(source as FilePath, target as FilePath, {
    precondition: ANYTHING,
    targetPrecondition: ANYTHING,
    overwrite: true,
  });

const WITHOUT_LINKS: Tamper = {
  link: (real, source, target) => ("path" in source ? Promise.reject(ioError("EPERM")) : real.link(source, target)),
};

for (const [way, tamper] of Object.entries({ "a second name": {}, "a copy": WITHOUT_LINKS }))
  test(`a move by ${way} keeps the file, also when it is published late`, async (t) => {
    let isObstructed = false;
    const rename: Tamper["rename"] = (real, source, target) =>
      isObstructed && "path" in source ? Promise.reject(ioError("EPERM")) : real.rename(source, target);
    const { world, core } = await beforeCut(t, { tamper: { ...tamper, rename } });
    const at = (name: string) => `${world.root}/${name}`;
    await core.write("small", "1");
    await core.write("large", Buffer.alloc(200_000, "x"));
    writeFileSync(at("outside"), "1");
    for (const name of ["small", "large", "outside"]) {
      const { ino } = statSync(at(name));
      const { warnings } = await core.changeAll(toMove(name, `new/${name}`));
      const moved = statSync(at(`new/${name}`));
      assert.deepEqual([moved.ino, moved.nlink, warnings?.sentences ?? []], [ino, 1, []]);
    }

    const { ino } = statSync(at("new/small"));
    isObstructed = true;
    const { operation, unpublished } = await core.changeAll(toMove("new/small", "late"));
    assert(unpublished);
    if (tamper === WITHOUT_LINKS) await refusal(core.write("late", "would be replaced by the file"));
    appendFileSync(at("new/small"), "2");
    isObstructed = false;
    await core.resolver.finish(operation);
    assert.deepEqual([statSync(at("late")).ino, readFileSync(at("late"), "utf8")], [ino, "12"]);
    assert(!readdirSync(at(".safefile")).includes("found"));
  });

test("I3: a move onto another name of the same file leaves nothing to publish later", async (t) => {
  const { world, core } = await beforeCut(t);
  await core.write("a", "1");
  linkSync(`${world.root}/a`, `${world.root}/b`);
  await core.changeAll(toMove("a", "b"));
  assert.deepEqual([readdirSync(`${world.root}/.safefile/committed`), statSync(`${world.root}/b`).nlink], [[], 1]);
});

test("I6: a move whose source is replaced after its look fails, and leaves no name of a live file", async (t) => {
  const link: Tamper["link"] = async (real, source, target) => {
    if ("path" in source) {
      writeFileSync(`${world.root}/draft`, "rotated");
      renameSync(`${world.root}/draft`, `${world.root}/a`);
    }
    await real.link(source, target);
  };
  const { world, core } = await beforeCut(t, { tamper: { link } });
  await core.write("a", "1");
  assert.equal((await refusal(core.changeAll(toMove("a", "b")))).reason, "PRECONDITION_FAILED");
  assert.deepEqual([readFileSync(`${world.root}/a`, "utf8"), statSync(`${world.root}/a`).nlink], ["rotated", 1]);
});

test("I1: a replay leaves a moved file that has grown, and brings back one that has lost its bytes", async (t) => {
  const { world, core, found } = await beforeCut(t);
  for (const name of ["grown", "torn"]) {
    writeFileSync(`${world.root}/${name}`, "first\n");
    await core.changeAll(toMove(name, `old/${name}`));
  }
  appendFileSync(`${world.root}/old/grown`, "second\n");
  writeFileSync(`${world.root}/old/torn`, "\0\0\0\0\0\0second\n");
  // In the same directory, because a copy of the volume has other inodes.
  const next = await found(world.root, { bootId: "after the cut" });
  assert.equal((await next.replay.runIfNeeded())?.republished, 1);
  const texts = ["grown", "torn"].map((name) => readFileSync(`${world.root}/old/${name}`, "utf8"));
  assert.deepEqual(texts, ["first\nsecond\n", "first\n"]);
});
