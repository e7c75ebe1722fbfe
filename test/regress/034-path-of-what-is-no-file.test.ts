import assert from "node:assert/strict";
import { mkdir, symlink } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { PathNotPlainError } from "../../services/errors/index.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { World } from "../support/core.js";

test("I12: the error for a symlink names the path that was asked for", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  await mkdir(path.join(world.root, "there"));
  await symlink("there", path.join(world.root, "link"));
  for (const name of ["link", "link/file"] as FilePath[])
    for (const look of [() => core.files.open(name), ...(name === "link" ? [] : [() => core.files.stat(name)])])
      await assert.rejects(look, (error: unknown) => {
        assert(error instanceof PathNotPlainError, String(error));
        assert.equal(error.metadata.path, name);
        assert(!error.message.includes("/proc/"), error.message);
        return true;
      });
});
