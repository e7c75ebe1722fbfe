/** Directories that no revision of their own describes come back with the rights that changes below them have seen. */

import assert from "node:assert/strict";
import fs from "node:fs";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { SafefileClient } from "@safefile/client";
import { storedAs, unpack } from "../formats/stored.js";
import { listOf } from "../history/packs/fixture.js";
import { packed, server } from "../history/root/site.js";
import { type Served, Site } from "../integrity/repair/site.js";
import { mirrored, Origin } from "../mirror/rebuild/origin.js";
import { Cleanup } from "../support/cleanup.js";
import { outputOf } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { type AclEntry, readXattrs, setAcl } from "../support/rights.js";
import { tempVolume } from "../support/volume.js";
import { now, run } from "./jobs.js";

const ACL: AclEntry[] = [
  ["owner", 7],
  ["user", 5, 4242],
  ["group", 0],
  ["mask", 5],
  ["others", 0],
];
const data = Buffer.from("salaries");
const modeOf = (path: string): string => (fs.statSync(path).mode & 0o7777).toString(8);

const cleanup = Cleanup.of({ after });
let origin: Origin;
let served: Served;
let client: SafefileClient;
const at = (path: string): string => `${origin.root}/${path}`;
const lose = (path: string): void => fs.rmSync(at(path), { recursive: true });

before(async () => {
  origin = await Origin.make(cleanup);
  served = await origin.serve();
  cleanup.defer(() => served[Symbol.asyncDispose]());
  client = served.client;
});

/** Makes `top` with the mode 0700 and `top/in` with 0750, as another program would. Returns the path of a file there. */
function plant(top: string): string {
  fs.mkdirSync(at(`${top}/in`), { recursive: true });
  fs.chmodSync(at(top), 0o700);
  fs.chmodSync(at(`${top}/in`), 0o750);
  return `${top}/in/file`;
}

const assertPlanted = (top: string): void =>
  assert.deepEqual([top, modeOf(top), modeOf(`${top}/in`)], [top, "700", "750"]);

const command = (...words: string[]) => outputOf(0, words, served);

const WRITERS: Record<string, (path: string) => Promise<unknown>> = {
  write: (path) => client.write(path, data),
  append: (path) => client.append(path, data),
  transaction: (path) => client.transaction([path, `${path}2`].map((each) => ({ action: "write", path: each, data }))),
  large: (path) => client.changeTree([{ action: "write", path, data }]),
  capture: (path) => {
    fs.writeFileSync(at(path), data);
    return client.captures.run(path);
  },
};

for (const [name, write] of Object.entries(WRITERS))
  test(`${name}: the record has the rights of its parents`, async () => {
    const file = plant(name);
    await write(file);
    lose(name);
    assert.deepEqual((await client.undelete(file)).warnings, []);
    assertPlanted(at(name));
  });

test("a write has the rights of a parent that another program has changed since the write before", async () => {
  const file = plant("changed");
  fs.chmodSync(at("changed"), 0o755);
  await client.write(file, data);
  fs.chmodSync(at("changed"), 0o700);
  await client.write(file, Buffer.from("new salaries"));
  lose("changed");
  await client.undelete(file);
  assertPlanted(at("changed"));
});

const MAKERS: Record<string, (directory: string) => Promise<unknown>> = {
  "a write of another file": (directory) => client.write(`${directory}/other`, data),
  mkdir: (directory) => client.makeDirectory(directory),
  "a large transaction": (directory) => client.changeTree([{ action: "write", path: `${directory}/other`, data }]),
};

for (const [name, make] of Object.entries(MAKERS)) {
  for (const place of ["journal", "pack"])
    test(`${name} makes directories again with the rights that a change in a ${place} has seen`, async () => {
      const top = `${place}-${name.replaceAll(" ", "-")}`;
      await client.write(plant(top), data);
      // The index learns of a change only after its answer.
      await (place === "pack" ? client.applyRetention() : sleep(500));
      lose(top);
      await make(`${top}/in`);
      assertPlanted(at(top));
    });

  test(`${name} makes an empty directory again that was removed just now`, async () => {
    const top = `empty-${name.replaceAll(" ", "-")}`;
    await client.makeDirectory(top, { mode: 0o710 });
    await client.remove(top, { recursive: true });
    await make(`${top}/in`);
    assert.equal(modeOf(at(top)), "710");
  });
}

test("a rollback, a restore, an undo, an export and a listing have them, also from packs", async () => {
  const file = plant("ways");
  await client.write(file, data);
  const point = await now();
  const timeMs = Date.now();
  await client.write(file, Buffer.from("later"));
  const archive = `${origin.newName()}.tar`;
  for (const round of ["journal", "packs"]) {
    lose("ways");
    assert.deepEqual((await run(client, { path: "ways", tree: true, point, targetPath: `${round}-to` })).lines, [
      `RESTORED ${round}-to/in/file`,
    ]);
    assertPlanted(at(`${round}-to`));
    const listed = await listOf(client.history.list("ways", new Date(timeMs)));
    assert.deepEqual(
      listed.map(({ mode }) => mode),
      [0o750],
    );
    await command("export", "ways", "--as-of", new Date(timeMs).toISOString(), "-o", `${archive}${round}`);
    await command("import", `${archive}${round}`, `${round}-in`);
    assertPlanted(at(`${round}-in/ways`));
    await command("import", `${archive}${round}`, `${round}-stripped`, "--strip-components", "1");
    assertPlanted(at(`${round}-stripped`));
    assert.deepEqual((await run(client, { path: "ways", tree: true, point })).lines, [`RESTORED ${file}`]);
    assertPlanted(at("ways"));
    await client.applyRetention();
  }
  const undone = plant("undone");
  await client.write(undone, data);
  const removal = await client.remove(undone);
  lose("undone");
  await command("undo", "--operation", removal.operationId);
  assertPlanted(at("undone"));
  lose("undone");
  await client.rollback(undone, 1);
  assertPlanted(at("undone"));
});

test("the last change up to the point counts, also that of another file, and over an older revision", async () => {
  await client.makeDirectory("closed", { mode: 0o755 });
  await client.write("closed/old", data);
  const open = await now();
  await setAcl(at("closed"), "access", ACL);
  await setAcl(at("closed"), "default", ACL);
  await client.write("closed/new", data);
  const rights = async () => [modeOf(at("closed")), Object.fromEntries(await readXattrs(at("closed"), "system."))];
  const expected = await rights();
  const point = await now();
  await client.write("closed/new", Buffer.from("later"));
  lose("closed");
  await client.captures.run("closed");
  await run(client, { path: "closed", tree: true, point: open, targetPath: "was-open" });
  assert.equal(modeOf(at("was-open")), "755");
  await run(client, { path: "closed/old", point });
  assert.deepEqual(await rights(), expected);
});

test("a copy of the past is not opened by a directory that was made again", async () => {
  const file = plant("again");
  await client.write(file, data);
  const point = await now();
  lose("again");
  fs.mkdirSync(at("again/in"), { recursive: true });
  await client.write("again/in/other", data);
  await run(client, { path: "again", tree: true, point, targetPath: "again-to" });
  assertPlanted(at("again-to"));
});

test("copies and moves of trees keep the rights, and record them", async () => {
  await client.write(plant("source"), data);
  await command("cp", "-r", "source", "copied");
  await command("mv", "copied", "moved");
  await client.treeJobs.run({ action: "copy", path: "moved", target: "batched" });
  for (const top of ["moved", "batched"]) {
    assertPlanted(at(top));
    lose(top);
    await client.undelete(`${top}/in/file`);
    assertPlanted(at(top));
  }
});

test("the rights add no revision, and outlast retention and a purge of other revisions", async () => {
  const file = plant("kept");
  for (const text of "abcd") await client.write(file, Buffer.from(text));
  await client.setRetention([{ path: "kept", keepLast: 1 }]);
  await client.applyRetention();
  await client.purge(file, { revision: 3 });
  lose("kept");
  await assert.rejects(listOf(client.revisions("kept/in")), { reason: "PATH_NOT_FOUND" });
  await client.undelete(file);
  assertPlanted(at("kept"));
});

test("a rebuild from the mirror has the rights of all directories and of the root", async () => {
  await client.write(plant("mirrored"), data);
  await client.write(plant("emptied"), data);
  fs.chmodSync(at("emptied/in"), 0o710);
  await client.remove("emptied/in/file");
  fs.chmodSync(origin.root, 0o750);
  await mirrored(client);
  const { root, lines } = await origin.rebuild();
  assertPlanted(`${root}/mirrored`);
  assert.deepEqual([modeOf(root), modeOf(`${root}/emptied/in`)], ["750", "710"]);
  assert.deepEqual(
    lines.filter((line) => /^(closed|lost)/.test(line)),
    [],
  );
});

test("so has a rebuild from a history root", async (t) => {
  const own = Cleanup.of(t);
  const [root, historyRoot, { url }] = await Promise.all([
    tempVolume(own),
    tempVolume(own),
    startRedis({ cleanup: own }),
  ]);
  fs.mkdirSync(`${root}/staff`, { mode: 0o700 });
  fs.chmodSync(root, 0o710);
  {
    await using served = await new Site(root, url, { historyRoot, compactMs: 1_000 }).serve();
    await served.client.write("staff/pay", data);
    await packed(historyRoot);
  }
  fs.rmSync(root, { recursive: true });
  fs.mkdirSync(root, { mode: 0o755 });
  const { code, said } = await server("rebuild", root, "--history", historyRoot, "--in-place");
  assert.deepEqual([code, modeOf(root), modeOf(`${root}/staff`)], [0, "710", "700"], said);
});

test("a migrated volume records the directories that exist, and others come back closed and named", async (t) => {
  const own = Cleanup.of(t);
  const top = await tempVolume(own);
  const root = unpack(storedAs("release-0.7.0"), top);
  fs.chmodSync(`${root}/team`, 0o750);
  fs.rmSync(`${root}/later/tree`, { recursive: true });
  await using served = await new Site(root, (await startRedis({ cleanup: own })).url).serve();
  const { client } = served;
  await until(async () => (await listOf(client.revisions("team")).catch(() => [])).length > 0);
  fs.rmSync(`${root}/team`, { recursive: true });
  await client.undelete("team/notes.txt");
  assert.equal(modeOf(`${root}/team`), "750");

  const point = await now();
  const named = await run(client, { path: "later/tree", tree: true, point, targetPath: "named" });
  assert.deepEqual([named.lines, modeOf(`${root}/named`)], [["LEFT named", "RESTORED named/x"], "700"]);
  fs.mkdirSync(`${root}/open/tree`, { recursive: true, mode: 0o755 });
  const { items } = await run(client, { path: "later", tree: true, point, targetPath: "open" });
  assert.deepEqual([modeOf(`${root}/open/tree`), modeOf(`${root}/open/tree/x`)], ["755", "600"]);
  assert(items.find(({ path }) => path === "open/tree/x")?.narrowed);
  const again = async () => (await run(client, { path: "later", tree: true, point, targetPath: "open" })).lines;
  assert(!(await again()).includes("RESTORED open/tree/x"), "the narrowed file is restored again");
  fs.chmodSync(`${root}/open/tree`, 0o700);
  assert((await again()).includes("RESTORED open/tree/x"));
  assert.equal(modeOf(`${root}/open/tree/x`), "644");
  const { warnings } = await client.undelete("later/tree/x");
  assert.match(warnings.join(), /^later\/tree is closed to other users/);
  assert.equal(modeOf(`${root}/later/tree`), "700");

  const { code, said } = await server("rebuild", `${top}/rebuilt`, "--from", `file://${top}/mirror`);
  assert.equal(code, 7, said);
  assert.match(said, /closed: "mirrored\/tree" is closed to other users/);
  assert.deepEqual([modeOf(`${top}/rebuilt`), modeOf(`${top}/rebuilt/mirrored/tree`)], ["700", "700"]);
});
