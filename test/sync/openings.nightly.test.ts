/** A sync that opens a directory leaves what stays in it as private as it was. */
import assert from "node:assert/strict";
import { chmodSync, linkSync, statSync } from "node:fs";
import { test } from "node:test";
import { changesIn, plant, startSite } from "./site.js";

const { dir, volume, json, fails } = await startSite();

const modes = (root: string, ...names: string[]): string =>
  names.map((name) => (statSync(`${root}/${name}`).mode & 0o7777).toString(8)).join(" ");

/** Makes a local tree, and a closed one on the volume that has `extras` as well. */
function pair(name: string, extras: Record<string, string>) {
  const [local, live] = [plant(`${dir}/${name}`, { "in/page": "new" }), `${volume}/${name}`];
  plant(live, { "in/page": "old", ...extras });
  for (const closed of [live, `${live}/in`]) chmodSync(closed, 0o700);
  return [local, live] as const;
}

test("extras are narrowed, and a second sync changes nothing", async () => {
  const [local, live] = pair("extras", { secret: "", "in/deep/secret": "", "in/link": "-> page" });
  const lines = await json("sync", local, "extras");
  assert.equal(modes(live, "", "in", "in/page", "secret", "in/deep", "in/deep/secret"), "755 755 644 600 700 644");
  const narrowed = lines.flatMap(({ event, path }) => (event === "narrowed" ? path : []));
  assert.deepEqual([narrowed.sort(), lines.at(-1)?.entriesNarrowed], [["extras/in/deep", "extras/secret"], 2]);
  assert.deepEqual(changesIn(await json("sync", local, "extras")), []);
});

test("an extra directory without files is narrowed, too", async () => {
  const [local, live] = [plant(`${dir}/bare`, { "in/": "" }), plant(`${volume}/bare`, { "names/": "" })];
  chmodSync(live, 0o700);
  await json("sync", local, "bare");
  assert.equal(modes(live, "", "names"), "755 700");
});

for (const [why, words] of [
  ["is excluded", ["--exclude", "secret", "--delete"]],
  ["has a second hard link", []],
] as const)
  test(`only the nearest directory stays closed for an entry that ${why}`, async () => {
    const name = `held${words.length}`;
    const [local, live] = pair(name, { "in/secret": "" });
    if (words.length === 0) linkSync(`${live}/in/secret`, `${volume}/second-name`);
    for (let run = 0; run < 2; run++) {
      assert.match(await fails(7, "sync", local, name, ...words), new RegExp(`${name}/in: stays closed: .*${why}`));
      assert.equal(modes(live, "", "in", "in/secret"), "755 700 644");
      assert.equal(statSync(`${live}/in/page`).mtime.getTime(), statSync(`${local}/in/page`).mtime.getTime());
    }
  });

test("across several transactions, directories are opened last", async (t) => {
  const [local] = pair("batches", { one: "", two: "", "in/three": "" });
  process.env.SAFEFILE_TEST_BATCH_STEPS = "2";
  t.after(() => delete process.env.SAFEFILE_TEST_BATCH_STEPS);
  const lines = await json("sync", local, "batches", "--delete", "--in-batches");
  const last = (lines.at(-1)!.operationIds as string[]).at(-1)!;
  assert.equal(modes(`${volume}/batches`, "", "in"), "755 755");
  await json("undo", "--operation", last);
  assert.equal(modes(`${volume}/batches`, "", "in"), "700 700");
  assert.deepEqual(changesIn(await json("sync", local, "batches", "--delete", "--dry-run")), [
    "update batches",
    "update batches/in",
  ]);
});

test("a private tree stays private in the root of the volume, and settles", async () => {
  const local = plant(`${dir}/root`, { "root-file": "", "root-directory/file": "" });
  chmodSync(local, 0o700);
  await json("sync", local, "/");
  assert.equal(modes(volume, "root-file", "root-directory", "root-directory/file"), "600 700 644");
  assert.deepEqual(changesIn(await json("sync", local, "/")), []);
});

test("sync and deploy set and clear the sticky bit", async () => {
  const local = plant(`${dir}/sticky`, { "spool/job": "" });
  for (const mode of [0o1777, 0o777, 0o1777]) {
    chmodSync(`${local}/spool`, mode);
    for (const command of ["sync", "deploy"]) {
      const lines = await json(command, local, `sticky-${command}`);
      assert.equal(modes(volume, `sticky-${command}/spool`), mode.toString(8));
      assert.equal(lines.at(-1)?.attributesNotCopied, undefined);
      assert.deepEqual(changesIn(await json(command, local, `sticky-${command}`)), []);
    }
  }
});
