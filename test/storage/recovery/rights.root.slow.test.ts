import assert from "node:assert/strict";
import { mkdir, readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { toMake } from "../../support/core.js";
import { type AclEntry, hand, rightsAt, setAcl } from "../../support/rights.js";
import { beforeCut } from "./after-cut.js";

const TEAM = 2000;
const ENTRIES: readonly AclEntry[] = [
  ["owner", 7],
  ["user", 7, 1234],
  ["group", 5],
  ["mask", 7],
  ["others", 0],
];

test("I1: files and directories lost in a power cut come back with their group and their ACLs", {
  skip: process.getuid?.() !== 0 && "giving files to other groups needs root",
}, async (t) => {
  const { core, disk, found, world } = await beforeCut(t);
  for (const name of ["setgid", "acl"]) await mkdir(path.join(world.root, name));
  await hand(path.join(world.root, "setgid"), TEAM, 0o2775);
  await setAcl(path.join(world.root, "acl"), "default", ENTRIES);
  disk.sync();
  const made = ["setgid/file", "setgid/made", "setgid/made/file", "acl/file", "acl/made", "acl/made/file"];
  for (const name of made) await (name.endsWith("file") ? core.write(name, "text") : core.changeAll([toMake(name)]));
  const rights = (root: string) => Promise.all(made.map((name) => rightsAt(path.join(root, name))));
  const before = await rights(world.root);
  const root = await disk.cut();
  // The rights come from the journal, and not from the parent directories, which have changed.
  await hand(path.join(root, "setgid"), 0, 0o755);
  await setAcl(path.join(root, "acl"), "default", []);
  const next = await found(root);
  assert.deepEqual(await next.replay.runIfNeeded(), { paths: 6, republished: 6, leftOut: 0 });
  assert.deepEqual(await rights(root), before);
});

test("I1: a file whose record was written before records held ACLs keeps the ACL of the live file", async (t) => {
  const { core, disk, found, world } = await beforeCut(t);
  await core.write("file", "one");
  await setAcl(path.join(world.root, "file"), "access", ENTRIES);
  const before = await rightsAt(path.join(world.root, "file"));
  disk.sync();
  const append = core.journals.append.bind(core.journals);
  core.journals.append = (record) => {
    const changes = record.changes.map((change) => ({
      ...change,
      content: change.content && { ...change.content, acl: undefined },
    }));
    return append({ ...record, changes });
  };
  await core.write("file", "two");
  const root = await disk.cut();
  const next = await found(root);
  assert.deepEqual(await next.replay.runIfNeeded(), { paths: 1, republished: 1, leftOut: 0 });
  assert.equal(await readFile(path.join(root, "file"), "utf8"), "two");
  assert.deepEqual(await rightsAt(path.join(root, "file")), before);
});
