import assert from "node:assert/strict";
import { open } from "node:fs/promises";
import { test } from "node:test";
import { setXattr } from "../../services/volume/native.js";
import { assignsXattrsIn } from "../../services/volume/xattrs.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";

const skip = process.getuid?.() !== 0 && "only root sets system attributes";

test("a system attribute on the store shows that the file system assigns them", { skip }, async (t) => {
  await using directory = await open(await tempVolume(Cleanup.of(t)));
  await setXattr(directory.fd, "security.label", Buffer.from("any"));
  assert.equal(await assignsXattrsIn(directory.fd), true);
});
