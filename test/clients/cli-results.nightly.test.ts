/** Exit code 0 means that all was done as it was asked. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { chmod, mkdir, readFile, readlink, stat, symlink, writeFile } from "node:fs/promises";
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
  const modes = names.map(async (name) => [name, (await stat(path.join(root, name))).mode & 0o777]);
  return Object.fromEntries(await Promise.all(modes));
}

test("directories keep their modes through put -r and get -r: the root, nested and empty ones", async () => {
  const modes = { "./": 0o700, "a/": 0o755, "a/b/": 0o710, "a/b/c/": 0o775, "a/b/c/key": 0o644, "empty/": 0o755 };
  await plant(`${dir}/modes`, modes);
  await exits(0, "put", "-r", `${dir}/modes`, "deep/modes");
  assert.deepEqual(await modesIn(`${volume}/deep/modes`, Object.keys(modes)), modes);
  await exits(0, "get", "-r", "deep/modes", `${dir}/back/modes`);
  assert.deepEqual(await modesIn(`${dir}/back/modes`, Object.keys(modes)), modes);
  await plant(`${dir}/back/modes`, { "a/": 0o700, "a/b/": 0o755 });
  await exits(0, "get", "-r", "deep/modes", `${dir}/back/modes`);
  assert.deepEqual(await modesIn(`${dir}/back/modes`, ["a/", "a/b/"]), { "a/": 0o700, "a/b/": 0o710 });
});

test("put -r leaves out the files that an open directory of the volume would expose", async () => {
  const files = { "private/open": 0o644, "private/shut": 0o600, "private/in/open": 0o644, public: 0o644 };
  await plant(`${dir}/wide`, { "./": 0o700, "private/": 0o700, "private/in/": 0o755, ...files });
  await plant(`${volume}/wide`, { "./": 0o755, "private/": 0o755 });
  assert.match(await exits(7, "put", "-r", `${dir}/wide`, "wide"), /has mode 0755 on the volume, and 0700 here/);
  const written = Object.keys(files).filter((name) => existsSync(`${volume}/wide/${name}`));
  assert.deepEqual(written, ["private/shut", "public"]);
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
