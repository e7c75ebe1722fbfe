import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { PosixVolume } from "../../services/volume/posix.js";
import { VolumeRefusedError } from "../../services/volume/volume.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";

test("I12, I13: a volume that takes .SAFEFILE for .safefile is refused", async (t) => {
  const root = await tempVolume(Cleanup.of(t));
  // A volume that folds case shows the control directory under this name too.
  await mkdir(path.join(root, ".SAFEFILE"));
  await assert.rejects(PosixVolume.open(root, "local", assert.fail), VolumeRefusedError);
});
