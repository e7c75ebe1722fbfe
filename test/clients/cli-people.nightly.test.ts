/** The command takes paths, times and the way back as people give them. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdir, readdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, MAIN, NODE, tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { runHere } from "./in-process.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const env = { SAFEFILE_ADDRESS: replica.address };
const dir = await tempDir(cleanup);
await writeFile(`${dir}/new`, "new");
const text = (name: string) => readFile(path.join(volume, name), "utf8");
const names = async (tree: string) => (await readdir(path.join(volume, tree), { recursive: true })).sort();
const skip = spawnSync("script", ["--version"]).status !== 0 && "it needs `script` of util-linux";

/** Runs a command line in a directory, and returns all that it has printed. */
async function ends(code: number, line: string, cwd = dir): Promise<string> {
  process.chdir(cwd);
  const run = await runHere(line.split(" "), env).finally(() => process.chdir("/"));
  assert.equal(run.code, code, `${line}: ${run.stdout}${run.stderr}`);
  return run.stdout + run.stderr;
}

async function write(...paths: string[]): Promise<void> {
  for (const each of paths) await client.write(each, each);
}

test("a path of the host that lies in the volume means that file, in each place of a command line", async () => {
  await write("host/a", "host/sub/b");
  await symlink(`${volume}/host`, `${dir}/shortcut`);
  await client.link("host/link", "a");
  await ends(0, `put new ${volume}/host/a`);
  await ends(0, `put --run true ${volume}/host/ran`);
  await ends(0, `mv ${dir}/shortcut/sub/b ${volume}/host/`);
  await ends(0, `restore ${volume}/host/a --revision 1 --to ${volume}/host/old`);
  await ends(0, "rm ../link", `${volume}/host/sub`);
  await writeFile(`${dir}/tx.json`, JSON.stringify([{ action: "write", path: `${volume}/host/tx`, text: "" }]));
  await ends(0, "tx tx.json");
  await ends(0, `ln -s ${volume}/host/a /host/absolute`);
  assert.deepEqual(await names("host"), ["a", "absolute", "b", "old", "ran", "sub", "tx"]);
  assert.deepEqual([await text("host/absolute"), await text("host/old")], ["new", "host/a"]);
  assert.equal(await ends(0, `ls ${volume}`), "host/\n");
  assert.equal(await ends(0, "cat shortcut/a"), "new");
  assert.match(await ends(2, "cat shortcut/never"), /never means \S+\/shortcut\/never, not /);
  assert.match(await ends(3, `cat ${dir}/new`), /from the root of the volume, and on this host \S+ lies in no volume/);
});

test("a name that needs a spelling is found by the path of the host, and draws no warning at the root", async () => {
  await writeFile(`${volume}/host/e\u0301`, "decomposed");
  assert.equal(await ends(0, `cat ${volume}/host/e\u0301`), "decomposed");
  assert.equal(await ends(0, "cat host/e\ufffdCC81\ufffd", volume), "decomposed");
});

test("a path in another volume is refused, and so is one that the volume has itself", async () => {
  await mkdir(`${dir}/other/.safefile`, { recursive: true });
  assert.match(await ends(2, `rm ${dir}/other/host/a`), /does not seem to be the one that .* serves/);
  const nested = `${volume.slice(1)}/nested`;
  await write(nested);
  assert.match(await ends(2, `cat ${volume}/nested`), /has two meanings/);
  // Also where only the file of the host exists.
  assert.match(await ends(2, `rm ${volume}/host/a`), /Write \/host\/a for the host's .*, or \/\.\/\S+\/host\/a for/);
  await writeFile(`${dir}/inner`, "inner");
  await ends(0, `put inner /.${volume}/host/a`);
  assert.deepEqual([await text("host/a"), await text(`${volume}/host/a`)], ["new", "inner"]);
  await ends(0, `rm -r ${nested.split("/")[0]}`);
  // A restore of what was deleted there must not become one of the whole volume.
  await ends(2, `restore ${volume}`);
  await ends(0, `restore /.${volume}`);
  assert.equal(await text(nested), nested);
});

test("in a subdirectory, a script is refused a path that may count from there", async () => {
  await write("mine/same", "mine/only", "same");
  await ends(0, "snapshot create / all");
  await client.write("same", "newer");
  const here = `${volume}/mine`;
  for (const line of ["restore . --snapshot all", `sync ${dir} ./ --delete`, "retention . --keep-last 1", "prune ."])
    assert.match(await ends(2, line, here), /means the whole volume, not \S+\/mine\. .*\n.*write \/mine\/ .* or \/ /);
  assert.equal(await text("same"), "newer");
  await ends(2, "restore . --snapshot all --dry-run", here);
  assert.match(await ends(2, "cat only", here), /write \/mine\/only/);
  assert.equal(await ends(0, "cat mine/only", here), "mine/only");
  assert.match(await ends(2, "rm same", here), /same means \S+, not \S+\/mine\/same/);
  await ends(0, "restore / --snapshot all", here);
  await ends(0, "restore . --snapshot all", volume);
  assert.equal(await text("same"), "same");
});

test("on a terminal in a subdirectory, a prune without a path is refused", { skip }, async () => {
  await write("asked/file");
  const { status, stdout } = spawnSync("script", ["-qec", `'${NODE}' '${MAIN}' prune`, "/dev/null"], {
    cwd: `${volume}/asked`,
    env: { ...process.env, ...env },
    encoding: "utf8",
  });
  assert.deepEqual([status, /means the whole volume/.test(stdout)], [2, true], stdout);
});

test("restore brings back a revision, a deleted file, and a directory at a point", async () => {
  const { operationId } = await client.write("back/a", "one");
  await client.write("back/a", "two");
  assert.match(await ends(2, "restore back/a"), /exists.*--revision.*\n.*safefile log back\/a/);
  assert.match(await ends(0, "restore back/a --revision 1 --dry-run"), /would replace back\/a with revision 1/);
  await ends(4, "restore back/a --revision 1 --overwrite never");
  await ends(2, "restore back/a --revision 1 --delete-extra");
  assert.equal(await text("back/a"), "two");
  await ends(0, "restore back/a --revision 1");
  assert.equal(await text("back/a"), "one");
  await client.write("back/a", "three");
  await client.setAttributes("back/a", { modifiedTime: new Date(1_000_000) });
  await ends(0, "rm back/a");
  await ends(0, "restore back/a --dry-run");
  assert.deepEqual(await names("back"), []);
  await ends(0, "restore back/a --keep-times");
  assert.deepEqual([await text("back/a"), (await stat(`${volume}/back/a`)).mtimeMs], ["three", 1_000_000]);
  await ends(0, `restore back --as-of-operation ${operationId}`);
  assert.equal(await text("back/a"), "one");
  assert.match(await ends(3, "restore never-there"), /it has no history/);
  assert.match(await ends(2, "restore back --as-of tomorrow"), /: --as-of lies in the future/);
  assert.match(await ends(2, "mv back back/in"), /: The target must not lie below/);
  assert.match(await ends(2, "cat back/.safefile"), /: The path has the reserved/);
});

test("restore brings back a deleted directory as it was last, whoever has deleted it", async () => {
  const outside = (tree: string) => rm(`${volume}/${tree}`, { recursive: true });
  const ways: Record<string, (tree: string) => Promise<unknown>> = {
    removed: (tree) => ends(0, `rm -r ${tree}`),
    batches: (tree) => ends(0, `rm -r ${tree} --in-batches`),
    captured: (tree) => outside(tree).then(() => ends(0, "capture /")),
    unseen: outside,
  };
  for (const [tree, remove] of Object.entries(ways)) {
    await write(`${tree}/sub/a`, `${tree}/earlier`);
    await writeFile(`${volume}/${tree}/b`, "b");
    await ends(0, "capture /");
    await ends(0, `rm ${tree}/earlier`);
    await remove(tree);
    assert.match(await ends(0, `restore ${tree}`), /1 file had been deleted earlier/);
    assert.deepEqual(await names(tree), ["b", "sub", "sub/a"], tree);
  }
});

test("restore brings back the files of a deleted directory that no capture has seen", async () => {
  for (const [tree, line] of Object.entries({
    extra: "restore extra --snapshot extra --delete-extra",
    singly: "restore singly --snapshot singly --delete-extra --allow-writers",
    whole: "rm -r whole/anna",
    parts: "rm -r parts/anna --in-batches",
  })) {
    await write(`${tree}/a`);
    await ends(0, `snapshot create ${tree} ${tree}`);
    await mkdir(`${volume}/${tree}/anna/sub`, { recursive: true });
    for (const name of ["1", "sub/2"]) await writeFile(`${volume}/${tree}/anna/${name}`, name);
    await ends(0, line);
    assert.doesNotMatch(await ends(0, `restore ${tree}/anna`), /deleted earlier|No capture/);
    for (const name of ["1", "sub/2"]) assert.equal(await text(`${tree}/anna/${name}`), name);
  }
});

test("restore of a deletion that several captures have found is partial, and names the command for the rest", async () => {
  for (const [tree, isCaptured, options] of [
    ["spans", true, ""],
    ["spans-unseen", false, " --to spans-copy"],
  ] as const) {
    await mkdir(`${volume}/${tree}`);
    for (const name of ["a", "b", "c"]) await writeFile(`${volume}/${tree}/${name}`, name);
    for (const name of ["a", "b", ""]) {
      await client.captures.run("");
      await rm(`${volume}/${tree}/${name}`, { recursive: true });
    }
    if (isCaptured) await client.captures.run("");
    const said = await ends(7, `restore ${tree}${options}`);
    const target = options ? "spans-copy" : tree;
    assert.deepEqual(await names(target), ["c"]);
    assert.match(said, /2 files of the directory are still missing/);
    await ends(0, /`safefile (jobs finish \w+)`/.exec(said)![1]!);
    assert.deepEqual(await names(target), ["a", "b", "c"]);
  }
});

test("rm deletes several paths or none, and one undo brings them back", async () => {
  await write("many/a", "many/b", "many/sub/c");
  await ends(3, "rm many/a many/missing");
  assert.match(await runHere(["rm", "many/a", "many/sub"], env).then(({ stderr }) => stderr), /Add -r/);
  await ends(2, "rm many/a many/b --if-revision 1");
  assert.deepEqual(await names("many"), ["a", "b", "sub", "sub/c"]);
  const said = await ends(0, "rm -r many/a many/a many/sub/c many/sub");
  assert.deepEqual(await names("many"), ["b"]);
  await ends(0, /`safefile (.*)`/.exec(said)![1]!);
  await ends(0, "rm many/a many/b");
  assert.deepEqual(await names("many"), ["sub", "sub/c"]);
});

test("jobs lists, shows, watches and cancels jobs of every kind", async () => {
  await write("job/a");
  for (const line of ["capture job", "cp -r job job2 --in-batches", "restore job --as-of now"]) await ends(0, line);
  const listed = jsonLines(await ends(0, "jobs --json")).slice(0, 3);
  assert.deepEqual(
    listed.map(({ kind, path }) => `${kind} ${path}`),
    ["restore job", "copy job", "capture job"],
  );
  for (const { jobId } of listed) for (const words of ["jobs", "jobs watch"]) await ends(0, `${words} ${jobId}`);
  const { lockId } = await client.locks.acquire([{ path: "job", subtree: true }]);
  const waiting = await ends(0, "rm -r job --in-batches --no-watch");
  const [, jobId] = /`safefile jobs watch (\w+)`/.exec(waiting)!;
  assert.match(await ends(0, "jobs --active"), new RegExp(`^${jobId} .* running .* job\n$`));
  assert.match(await ends(0, `jobs cancel ${jobId}`), /cancelled/);
  await client.locks.release(lockId);
  assert.match(await ends(0, "jobs --active"), /^No job is running/);
  for (const id of ["01ARZ3NDEKTSV4RRFFQ69G5FAV", "nonsense"])
    assert.match(await ends(3, `jobs watch ${id}`), /There is no job/);
});

test("a printed time is taken again, a local one is explained, and a snapshot's name wins over a time", async () => {
  await write("timed/a");
  const [printed] = /\S+T\S+Z/.exec(await ends(0, "ls -l timed"))!;
  await ends(0, `attr timed/a --mtime ${printed}`);
  assert.match(await ends(0, "attr timed/a --mtime yesterday"), /yesterday is \S+Z/);
  assert.match(await ends(0, "diff timed --from yesterday"), /^A a$/m);
  await ends(0, "snapshot create timed yesterday --expires tomorrow");
  assert.equal(await ends(0, "diff timed --from yesterday"), "");
  await ends(0, "lock timed --ttl 1min --wait 500ms --run true");
});

test("a wrong guess at a command or its arguments names the way on", async () => {
  assert.match(await ends(2, "rebuild data"), /safefile-server rebuild/);
  assert.match(await ends(2, "help alarms"), /incidents --unresolved/);
  assert.match(await ends(2, "rollback www"), /releases --back/);
  assert.match(await ends(2, "restore share --delete"), /safefile help restore/);
});
