import assert from "node:assert/strict";
import { closeSync, existsSync, openSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { carryOut } from "../../services/volume/fill/sync-fill.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";

test("a worker refuses a job or a step of another version, and removes nothing", async (t) => {
  const dir = await tempDir(Cleanup.of(t));
  writeFileSync(`${dir}/kept`, "");
  const root = openSync(dir, "r");
  t.after(() => closeSync(root));
  for (const to of ["look", "fill"]) {
    const job = { to, root, control: root, steps: [{ is: "look", path: "kept" }] };
    assert.throws(() => carryOut(job as never), /does not know the kind "look"/);
    assert(existsSync(`${dir}/kept`));
  }
});
