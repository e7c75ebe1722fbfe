import assert from "node:assert/strict";
import { link, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import test from "node:test";
import { NameTaken, Written } from "./remote-tree.js";

test("a file that was written under another name is refused, and one that was there before is replaced", async (t) => {
  const dir = await mkdtemp(path.join(tmpdir(), "safefile-names-"));
  t.after(() => rm(dir, { recursive: true, force: true }));
  const at = (name: string) => path.join(dir, name);
  const written = new Written();
  await writeFile(at("Readme"), "1");
  await writeFile(at("before"), "0");
  await written.add(at("Readme"));
  // What a file system that ignores case would show.
  await link(at("Readme"), at("README"));
  await assert.rejects(written.check(at("README")), NameTaken);
  for (const name of ["Readme", "before", "missing"]) await written.check(at(name));
});
