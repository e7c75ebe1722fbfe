import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, statSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { TOUCHED_FILES_MIN } from "../../../services/read/query/touched-files.js";
import { removeXattr, setXattr } from "../../../services/volume/native.js";
import { capture, plant } from "../../capture/engine/fixture.js";
import { retire } from "../../history/cold/fixture.js";
import { World } from "../../support/core.js";

const PATHS = Array.from({ length: TOUCHED_FILES_MIN + 8 }, (_, at) => `tree/${10 + at}` as FilePath);

test("files with new ctimes are compared in a batch, which accepts no other bytes, mode or attributes", async (t) => {
  const world = await World.start(t);
  const core = await world.core({ isUnwrapped: true });
  plant(world.root, Object.fromEntries(PATHS.map((path) => [path, path])));
  const files = PATHS.map((path) => `${world.root}/${path}`);
  const [rewritten = "", closed = "", marked = "", unmarked = ""] = files;
  await using before = await open(unmarked);
  await setXattr(before.fd, "user.mark", Buffer.from("1"));
  await capture(core, "tree");
  await retire(core);
  await removeXattr(before.fd, "user.mark");
  for (const file of files) chmodSync(file, statSync(file).mode);
  const time = `${world.root}/time`;
  execFileSync("touch", ["-r", rewritten, time]);
  writeFileSync(rewritten, "x".repeat(PATHS[0]!.length));
  execFileSync("touch", ["-r", time, rewritten]);
  chmodSync(closed, 0o400);
  await using file = await open(marked);
  await setXattr(file.fd, "user.mark", Buffer.from("1"));

  const { mock } = t.mock.method(core.files, "peek");
  const revisions = (await core.files.peekAll(PATHS)).map((info) => info?.revision);
  assert.deepEqual(
    revisions,
    PATHS.map((_, at) => (at < 4 ? 0 : 1)),
  );
  assert.deepEqual(mock.calls.map(({ arguments: [path] }) => path).sort(), PATHS.slice(0, 4));
});
