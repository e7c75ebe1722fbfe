import assert from "node:assert/strict";
import { link, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import test from "node:test";
import { LocalNames, NameTaken } from "./local-names.js";

test("a file that was written under another name is refused, and one that was there before is replaced", async (t) => {
  const dir = await mkdtemp(path.join(tmpdir(), "safefile-names-"));
  t.after(() => rm(dir, { recursive: true, force: true }));
  const at = (name: string) => path.join(dir, name);
  const names = new LocalNames(dir, false);
  for (const name of ["Readme", "readme", "before"]) await writeFile(at(name), name);
  names.add(at("Readme"));
  // What a file system that ignores case would show.
  await link(at("Readme"), at("README"));
  assert.throws(() => names.checkCollisions(at("README")), NameTaken);
  for (const name of ["Readme", "readme", "before", "missing"]) names.checkCollisions(at(name));
});
