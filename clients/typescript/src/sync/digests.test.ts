import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";
import { digestAll } from "./digests.js";
import { walkLocal } from "./local-tree.js";

test("entries that vanish, grow or change their type while a tree is read are told apart", async (t) => {
  const dir = mkdtempSync(path.join(tmpdir(), "safefile-living-"));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  const { signal } = new AbortController();
  mkdirSync(`${dir}/a`);
  for (const name of ["b", "c", "grows", "late", "turns"]) writeFileSync(`${dir}/${name}`, "1");
  const isExcluded = (relative: string): boolean => {
    if (relative === "b") for (const name of ["a", "c"]) rmSync(`${dir}/${name}`, { recursive: true });
    return false;
  };
  const tree = await walkLocal(dir, signal, { isExcluded });
  const namesOf = (entries: readonly { relative: string }[]) => entries.map(({ relative }) => relative).sort();
  assert.deepEqual([namesOf(tree.vanished), tree.leftOut], [["a", "c"], []]);
  appendFileSync(`${dir}/grows`, "2");
  for (const name of ["late", "turns"]) rmSync(`${dir}/${name}`);
  mkdirSync(`${dir}/turns`);
  const { digested, vanished, changing, unread } = await digestAll(tree.files, signal, async () => undefined);
  assert.deepEqual(
    [digested.map(({ held }) => `${held}`), namesOf(vanished), namesOf(changing), unread],
    [["1", "12"], ["late"], ["turns"], []],
  );
});
