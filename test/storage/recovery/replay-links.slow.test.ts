import assert from "node:assert/strict";
import { lstat, readdir, readFile, readlink, rm, symlink } from "node:fs/promises";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { toLink, toRemove, toWrite, World } from "../../support/core.js";
import { beforeCut } from "./after-cut.js";

test("I1: a replay brings links and the rights of directories back, and removes links that came back", async (t) => {
  const { core, disk, found } = await beforeCut(t);
  const link = (path: string, target: string) => core.changeAll([toLink(path, target)]);
  for (const name of ["replaced", "deleted", "to-file", "to-directory", "stranger"]) await link(name, "old");
  await core.write("to-link", "new");
  await core.write("directory/file", "stays");
  disk.sync();
  for (const name of ["made/deep", "replaced", "to-link", "stranger"]) await link(name, "new");
  for (const name of ["deleted", "to-directory"]) await core.remove(name);
  await core.write("to-directory/in", "in");
  await core.changeAll([{ ...toWrite("to-file", "old"), replacesLink: true }]);
  await core.changeAll([{ ...toRemove("directory"), kind: "MAKE_DIRECTORY", keepsDirectory: true, mode: 0o700 }]);
  const root = await disk.cut();
  await rm(`${root}/stranger`);
  await symlink("unknown", `${root}/stranger`);
  await (await found(root)).replay.runIfNeeded();
  for (const name of ["made/deep", "replaced", "to-link", "stranger"])
    assert.equal(await readlink(`${root}/${name}`), "new");
  await assert.rejects(lstat(`${root}/deleted`), { code: "ENOENT" });
  const texts = ["to-file", "to-directory/in", "directory/file"].map((name) => readFile(`${root}/${name}`, "utf8"));
  assert.deepEqual(await Promise.all(texts), ["old", "in", "stays"]);
  assert.equal((await lstat(`${root}/directory`)).mode & 0o777, 0o700);
  const kept = await readdir(`${root}/.safefile/found`);
  assert.deepEqual(await Promise.all(kept.map((name) => readlink(`${root}/.safefile/found/${name}`))), ["unknown"]);
});

for (const how of ["made", "found"])
  test(`a link that is ${how} stays a link when it is packed`, async (t) => {
    const world = await World.start(t);
    const core = await world.core();
    await core.write("file", "x");
    if (how === "found") await symlink("target", `${world.root}/link`);
    await core.changeAll([toLink("link", how === "found" ? "other" : "target")]);
    await core.history.compact();
    const path = "link" as FilePath;
    const packed = await core.heads.packedAt(path, 1);
    const content =
      packed?.change.external?.deleted === false ? packed.change.external.content : packed?.change.content;
    assert.equal(Buffer.from(content?.link ?? []).toString(), "target");
    assert.equal((await core.journals.packed.headOf(path))?.type, "link");
  });
