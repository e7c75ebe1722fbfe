import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { World } from "../../support/core.js";

test("the capture of old parents records only directories, once, and none that has replaced a file", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  await core.write("was-file", "old");
  await core.remove("was-file");
  for (const path of ["top/in/file", "was-file/file", "gone/file"]) await core.write(path, "text");
  fs.chmodSync(`${world.root}/top`, 0o710);
  fs.rmSync(`${world.root}/gone`, { recursive: true });
  fs.writeFileSync(`${world.root}/top/in/file`, "from outside");
  const { manifests } = core.archive;
  const headOf = async (path: string) => (await core.revisions.head(path as FilePath))?.change;
  for (const round of ["first", "repeated"]) {
    await manifests.update((now) => ({ ...now, oldParentsAfter: "" }));
    assert.equal(await core.captures.oldParents.step(AbortSignal.timeout(60_000)), false);
    assert.equal(manifests.known.manifest.oldParentsAfter, undefined);
    const heads = await Promise.all(["top", "top/in", "top/in/file", "was-file", "gone", "gone/file"].map(headOf));
    assert.deepEqual(
      heads.map((head) => head?.revision),
      [1, 1, 1, 2, undefined, 1],
      round,
    );
    assert.equal(heads[0]?.directoryMode, 0o710);
  }
});
