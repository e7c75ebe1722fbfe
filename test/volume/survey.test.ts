import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";

test("I12: a survey finds what single looks find, follows no symlink, and takes no failure for an empty directory", async (t) => {
  const cleanup = Cleanup.of(t);
  const root = await tempVolume(cleanup);
  const volume = cleanup.closing(await PosixVolume.open(root, "local", assert.fail));
  for (const name of ["d", ".safefile/list"]) mkdirSync(`${root}/${name}`);
  for (const name of ["old", "d/é😀", ".safefile/list/one"]) writeFileSync(`${root}/${name}`, name, { mode: 0o640 });
  utimesSync(`${root}/old`, new Date(0), new Date(-1_500));
  symlinkSync("d", `${root}/link`);

  const paths = ["old", "d", "d/é😀", "link"] as FilePath[];
  const wanted = paths.map(async (path, at) => ({ stat: await volume.peek(path), names: at === 0 ? ["one"] : [] }));
  assert.deepEqual(await volume.survey(paths, ["list", "no", "no/no", "no"]), await Promise.all(wanted));
  const others = ["link/é😀", "gone", "old"] as FilePath[];
  assert.deepEqual(await volume.survey(others, ["list", "list", "list/one"]), [undefined, undefined, undefined]);
});
