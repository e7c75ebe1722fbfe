/** A replica that is not root restores into directories of other users. */
import assert from "node:assert/strict";
import { chmodSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { served } from "../clients/served.js";
import { IS_ROOT } from "../support/ordinary-user.js";

test("a directory whose time it cannot set is named, and fails no restore", { skip: !IS_ROOT }, async (t) => {
  const { volume, run, text } = await served(t);
  mkdirSync(`${volume}/shared`);
  chmodSync(`${volume}/shared`, 0o777);
  writeFileSync(`${volume}/shared/file`, "then", { mode: 0o644 });
  assert.equal((await run("snapshot", "create", "shared", "good")).code, 0);
  rmSync(`${volume}/shared/file`);
  const { code, stderr } = await run("restore", "shared", "--tree", "--snapshot", "good", "--keep-times");
  assert.deepEqual([code, await text("shared/file")], [0, "then"], stderr);
  assert.match(stderr, /1 directory did not get its time: .* \(shared\)/);
});
