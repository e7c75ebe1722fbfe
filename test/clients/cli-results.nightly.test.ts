/** Exit code 0 means that all was done as it was asked. */
import assert from "node:assert/strict";
import { createReadStream } from "node:fs";
import { chmod, link, mkdir, readFile, readlink, stat, symlink, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";
import { runHere } from "./in-process.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const dir = await tempDir(cleanup);

async function exits(code: number, ...args: string[]): Promise<string> {
  const run = await runHere(args, { SAFEFILE_ADDRESS: replica.address });
  assert.equal(run.code, code, `${args.join(" ")}: ${run.stderr}`);
  return run.stdout + run.stderr;
}

/** Makes directories, whose names end in "/", and files, with their modes. */
async function plant(root: string, modes: Readonly<Record<string, number>>): Promise<void> {
  for (const [name, mode] of Object.entries(modes)) {
    const entry = path.join(root, name);
    await (name.endsWith("/") ? mkdir(entry, { recursive: true }) : writeFile(entry, name));
    await chmod(entry, mode);
  }
}

async function modesIn(root: string, names: readonly string[]): Promise<Record<string, number>> {
  const modes = names.map(async (name) => [name, (await stat(path.join(root, name))).mode & 0o7777]);
  return Object.fromEntries(await Promise.all(modes));
}

test("directories keep their modes through put -r and get -r: the root, nested and empty ones", async () => {
  const modes = { "./": 0o700, "a/": 0o755, "a/b/": 0o710, "a/b/c/": 0o775, "a/b/c/key": 0o644, "empty/": 0o1777 };
  await plant(`${dir}/modes`, modes);
  assert.doesNotMatch(await exits(0, "put", "-r", `${dir}/modes`, "deep/modes"), /not copied/);
  assert.deepEqual(await modesIn(`${volume}/deep/modes`, Object.keys(modes)), modes);
  assert.doesNotMatch(await exits(0, "get", "-r", "deep/modes", `${dir}/back/modes`), /not copied/);
  assert.deepEqual(await modesIn(`${dir}/back/modes`, Object.keys(modes)), modes);
  await plant(`${dir}/back/modes`, { "a/": 0o700, "a/b/": 0o755 });
  await exits(0, "get", "-r", "deep/modes", `${dir}/back/modes`);
  assert.deepEqual(await modesIn(`${dir}/back/modes`, ["a/", "a/b/"]), { "a/": 0o700, "a/b/": 0o755 });
});

const SOURCE = {
  ...{ "./": 0o755, public: 0o644, "private/": 0o700, "private/open": 0o644, "private/shut": 0o600 },
  ...{ "private/old": 0o600, "private/in/": 0o755, "private/in/open": 0o644, "team/": 0o750, "team/plan": 0o664 },
};
const TARGET = { "./": 0o755, "private/": 0o755, "private/old": 0o644, "team/": 0o775 };
const NARROWED = { "private/open": 0o600, "private/old": 0o600, "private/in/": 0o700, "team/plan": 0o660 };

for (const [name, from, to, ...more] of [
  ["put", dir, volume],
  ["put", dir, volume, "--request-id=one.singly-0"],
  ["get", volume, dir],
  ["get", volume, dir, "--exclude=none"],
] as const)
  test(`${name} -r ${more} narrows what a more open directory would expose, and names it`, async () => {
    const tree = `wide-${name}${more.length}`;
    await plant(`${from}/${tree}`, SOURCE);
    await plant(`${to}/${tree}`, TARGET);
    const paths = [from, to].map((root) => (root === volume ? tree : `${dir}/${tree}`));
    const said = await exits(0, name, "-r", ...paths, ...more);
    const expected = { ...SOURCE, ...TARGET, ...NARROWED };
    assert.deepEqual(await modesIn(`${to}/${tree}`, Object.keys(expected)), expected);
    for (const entry of Object.keys(NARROWED)) assert.ok(said.includes(`${entry.replace(/\/$/, "")}: got the`), said);
    assert.match(said, /4 entries get a narrower mode/);
  });

test("get -r makes no hard link that would expose a private file, or close a public one", async () => {
  for (const [first, second] of [
    ["a/file", "b/file"],
    ["b/file", "a/file"],
  ] as const) {
    const tree = `names-${first[0]}`;
    await plant(`${volume}/${tree}`, {
      "./": 0o755,
      "a/": 0o755,
      "b/": 0o755,
      [`${first[0]}/`]: 0o700,
      [first]: 0o644,
    });
    await link(`${volume}/${tree}/${first}`, `${volume}/${tree}/${second}`);
    await plant(`${dir}/${tree}`, { "./": 0o755, "a/": 0o755, "b/": 0o755 });
    await exits(0, "get", "-r", tree, `${dir}/${tree}`);
    assert.deepEqual(await modesIn(`${dir}/${tree}`, [first, second]), { [first]: 0o600, [second]: 0o644 });
  }
});

test("the top of a private tree counts, unless a mode is named", async () => {
  await plant(`${dir}/top`, { "./": 0o700, a: 0o644 });
  await plant(`${volume}/top`, { "./": 0o755 });
  await exits(0, "put", "-r", `${dir}/top`, "top");
  assert.deepEqual(await modesIn(`${volume}/top`, ["./", "a"]), { "./": 0o755, a: 0o600 });
  assert.match(await exits(0, "put", "-r", `${dir}/top`, "top", "--mode=644"), /1 existing file gets a mode that/);
  assert.deepEqual(await modesIn(`${volume}/top`, ["a"]), { a: 0o644 });
});

test("tx, append and the library give a new file the mode of its local source, and its parents none", async () => {
  await plant(dir, { key: 0o600 });
  await client.write("sources/old", "old", { mode: 0o640 });
  const steps = [
    { action: "write", path: "sources/tx/write", file: "key" },
    { action: "append", path: "sources/tx/append", file: "key" },
    { action: "write", path: "sources/old", file: "key" },
  ];
  await writeFile(`${dir}/steps.json`, JSON.stringify(steps));
  await exits(0, "tx", `${dir}/steps.json`);
  await exits(0, "append", "sources/log", `${dir}/key`);
  await client.changeTree([{ action: "write", path: "sources/tree/key", data: () => createReadStream(`${dir}/key`) }]);
  const files = { "tx/write": 0o600, "tx/append": 0o600, old: 0o640, log: 0o600, "tree/key": 0o600 };
  const expected = { ...files, "tx/": 0o755, "tree/": 0o755 };
  assert.deepEqual(await modesIn(`${volume}/sources`, Object.keys(expected)), expected);
});

test("chmod takes a directory, and exits with 7 if it splits a hard link", async () => {
  await plant(`${volume}/split`, { "./": 0o755, key: 0o644 });
  await link(`${volume}/split/key`, `${volume}/split/other`);
  assert.match(await exits(7, "chmod", "600", "split/key"), /hard link/);
  await exits(0, "chmod", "700", "split");
  assert.deepEqual(await modesIn(`${volume}/split`, ["./", "key", "other"]), { "./": 0o700, key: 0o600, other: 0o644 });
});

test("put -r names a reserved directory once, and does not walk into it", async () => {
  await plant(`${dir}/own`, { ".safefile/": 0o755, ".safefile/a": 0o644, "x/.nfs0001/": 0o755, "x/a": 0o644 });
  assert.match(await exits(7, "put", "-r", `${dir}/own`, "own"), /^1 file written, 2 left out/);
});

test("get -r neither follows nor replaces a local link", async () => {
  await client.write("linked/a", Buffer.from("new"));
  await plant(`${dir}/linked`, { "./": 0o755, real: 0o644 });
  await symlink("real", `${dir}/linked/a`);
  assert.match(await exits(7, "get", "-r", "linked", `${dir}/linked`), /is a symbolic link/);
  assert.deepEqual([await readlink(`${dir}/linked/a`), await readFile(`${dir}/linked/a`, "utf8")], ["real", "real"]);
});

test("--if-changed compares a file of another program, and drops no condition", async () => {
  for (const root of [dir, volume]) await plant(root, { same: 0o644 });
  const put = ["put", `${dir}/same`, "same", "--if-changed"];
  assert.match(await exits(0, ...put), /unchanged/);
  for (const condition of ['--etag="other"', "--if-revision=0", "--if-revision=7"]) await exits(4, ...put, condition);
  await writeFile(`${volume}/same`, "SAME");
  assert.match(await exits(0, ...put), /is revision/);
});

test("a glob is not taken for a path at which nothing is, but a name may look like one", async () => {
  for (const line of ["lock", "locks", "watch", "retention --keep-all", "audit --path"])
    assert.match(await exits(2, ...line.split(" "), "logs/*.txt"), /not a glob/);
  await client.write("why?", Buffer.from("1"));
  await exits(0, "lock", "why?");
});

test("a command whose path or mode finds nothing to act on says so", async () => {
  await exits(0, "retention", "logs", "--keep-last", "5");
  await exits(3, "retention", "lgos", "--remove");
  await exits(3, "prune", "lgos");
  await exits(0, "mkdir", "open");
  await exits(0, "mkdir", "-p", "open", "--mode", "755");
  await exits(4, "mkdir", "-p", "open", "--mode", "700");
  await exits(0, "prune", "open");
});
