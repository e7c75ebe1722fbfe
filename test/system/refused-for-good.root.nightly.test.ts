import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { type FileSystem, whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

const NOBODY = 65_534;
const run = (command: string, ...options: string[]) => execFileSync(command, options, { stdio: "pipe" });
const bytes = (text: string): Buffer => Buffer.from(text);

async function serve(cleanup: Cleanup, volume: string, uid?: number): Promise<SafefileClient> {
  const redis = await startRedis({ cleanup });
  const replica = await startReplica({ cleanup, volume, redis: [redis.url], ...(uid === undefined ? {} : { uid }) });
  return cleanup.closing(new SafefileClient({ address: replica.address, retry: { attemptsMax: 1 } }));
}

/** Every kind of change in the directory `closed`, and one in `open` beside it. */
const CHANGES: Readonly<Record<string, (client: SafefileClient) => Promise<unknown>>> = {
  write: (client) => client.write("closed/f", bytes("changed")),
  create: (client) => client.write("closed/new", bytes("new")),
  delete: (client) => client.remove("closed/f"),
  "delete a directory": (client) => client.remove("closed/d", { recursive: true }),
  "make a directory": (client) => client.makeDirectory("closed/new"),
  "make directories": (client) => client.makeDirectory("closed/new/deep"),
  "move out": (client) => client.move("closed/f", "open/moved"),
  "move in": (client) => client.move("open/f", "closed/moved"),
  transaction: (client) =>
    client.transaction((tx) => tx.write("open/f", bytes("changed")).write("closed/new", bytes("new"))),
  "transaction below new directories": (client) =>
    client.transaction((tx) => tx.write("open/f", bytes("changed")).write("closed/new/f", bytes("new"))),
};

/** Asserts that these changes are refused without effect, and that all of them work once the obstacle is gone. */
async function checkRefused(
  client: SafefileClient,
  volume: string,
  reasons: readonly string[],
  names = Object.keys(CHANGES),
): Promise<void> {
  const look = () =>
    ["closed", "open"].map((directory) => readdirSync(path.join(volume, directory), { recursive: true }).sort());
  const before = look();
  for (const name of names) {
    await assert.rejects(
      CHANGES[name]?.(client) as Promise<unknown>,
      ({ reason, outcome, message }: { reason: string; outcome: string; message: string }) => {
        assert(reasons.includes(reason), `${name}: ${reason}: ${message}`);
        assert.equal(outcome, "NOT_COMMITTED", name);
        return true;
      },
      name,
    );
    assert.deepEqual(look(), before, name);
    assert.equal(readFileSync(path.join(volume, "open/f"), "utf8"), "open", name);
  }
}

async function checkAllowed(client: SafefileClient, volume: string): Promise<void> {
  await client.write("closed/f", bytes("changed"));
  await client.move("closed/f", "open/moved");
  await client.makeDirectory("closed/new/deep");
  await client.remove("closed/d", { recursive: true });
  assert.deepEqual(readdirSync(path.join(volume, "closed"), { recursive: true }).sort(), ["new", "new/deep"]);
}

function tree(volume: string): void {
  for (const directory of ["closed/d", "open"]) mkdirSync(path.join(volume, directory), { recursive: true });
  writeFileSync(path.join(volume, "closed/f"), "closed");
  writeFileSync(path.join(volume, "open/f"), "open");
}

function small(t: TestContext, cleanup: Cleanup, fileSystem: FileSystem): SmallDisk | undefined {
  const missing = whyNoDisk(fileSystem);
  if (missing) t.skip(missing);
  return missing ? undefined : SmallDisk.make(cleanup, fileSystem);
}

test("I6: a service that is not root refuses a change that it may not publish, before it acknowledges anything", async (t) => {
  if (process.getuid?.() !== 0) return t.skip("running as another user needs root");
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  tree(volume);
  chmodSync(volume, 0o755);
  for (const name of [".", "open", "open/f"]) chownSync(path.join(volume, name), NOBODY, NOBODY);
  const client = await serve(cleanup, volume, NOBODY);
  await checkRefused(client, volume, ["PERMISSION_DENIED"]);
  for (const name of ["closed/f", "closed/new"])
    await assert.rejects(client.write(name, bytes("tried"), { validateOnly: true }), { reason: "PERMISSION_DENIED" });
  assert.equal(Buffer.from((await client.read("closed/f")).bytes).toString(), "closed");
  chmodSync(path.join(volume, "closed/f"), 0o600);
  await assert.rejects(client.read("closed/f"), { reason: "PERMISSION_DENIED" });
  run("chown", "-R", `${NOBODY}`, path.join(volume, "closed"));
  await checkAllowed(client, volume);
});

test("I6: a change of an immutable file or directory is refused, and works once the flag is removed", async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = small(t, cleanup, "ext4");
  if (!disk) return;
  const { live } = disk;
  tree(live);
  const client = await serve(cleanup, live);
  const closed = path.join(live, "closed");
  cleanup.defer(() => run("chattr", "-R", "-i", "-a", live));
  run("chattr", "+i", closed);
  await checkRefused(client, live, ["PERMISSION_DENIED"]);
  run("chattr", "-i", closed);
  // Now the file itself is immutable or append-only, and its directory is not.
  for (const flag of ["i", "a"]) {
    run("chattr", `+${flag}`, path.join(closed, "f"));
    await checkRefused(client, live, ["PERMISSION_DENIED"], ["write", "delete", "move out"]);
    run("chattr", `-${flag}`, path.join(closed, "f"));
  }
  // An append-only directory accepts new names and keeps the old ones.
  run("chattr", "+a", closed);
  await checkRefused(client, live, ["PERMISSION_DENIED"], ["write", "delete", "delete a directory", "move out"]);
  run("chattr", "-a", closed);
  await checkAllowed(client, live);
});

test("I6: changes in a nested subvolume are refused, because no file can be moved into or out of it", async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = small(t, cleanup, "btrfs");
  if (!disk) return;
  const { live } = disk;
  run("btrfs", "subvolume", "create", path.join(live, "closed"));
  tree(live);
  const client = await serve(cleanup, live);
  await checkRefused(client, live, ["PATH_INVALID"]);
});

test("I6: no file is renamed across the border of a quota project, in either direction", async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = small(t, cleanup, "xfs");
  if (!disk) return;
  const { live } = disk;
  tree(live);
  const client = await serve(cleanup, live);
  const project = (at: string, ...commands: string[]) =>
    run("xfs_io", ...commands.flatMap((command) => ["-c", command]), path.join(live, at));
  project("closed", "chproj -R 42", "chattr -D +P");
  const into = Object.keys(CHANGES).filter((name) => !/^delete|out$/.test(name));
  await checkRefused(client, live, ["PATH_INVALID"], into);
  await assert.rejects(client.write("closed/f", bytes("tried"), { validateOnly: true }), { reason: "PATH_INVALID" });
  const { stdout } = await safefile(["doctor", live], { address: "127.0.0.1:1" });
  assert.match(stdout, /WARN {2}rename-boundaries +closed \(quota project 42\)$/m);
  await client.remove("closed/d", { recursive: true });
  // The whole volume is one project, and a file from before has none.
  project(".", "chproj -R 42", "chattr -D +P");
  project("closed/f", "chproj 0");
  await checkRefused(client, live, ["PATH_INVALID"], ["delete", "move out"]);
  await client.write("closed/f", bytes("changed"));
  await client.move("closed/f", "open/moved");
});

test("I6: changes of a mount within the volume are refused, whether on a file or a directory", async (t) => {
  if (process.getuid?.() !== 0) return t.skip("mounting needs root");
  const cleanup = Cleanup.of(t);
  const volume = await tempVolume(cleanup);
  tree(volume);
  const client = await serve(cleanup, volume);
  const mount = (name: string, at: string): void => {
    run("mount", "--bind", path.join(volume, name), path.join(volume, at));
    cleanup.defer(() => run("umount", "-l", path.join(volume, at)));
  };
  mount("open/f", "closed/f");
  mount("open", "closed/d");
  await checkRefused(client, volume, ["PATH_INVALID"], ["delete", "delete a directory", "move out"]);
  mount("closed", "closed");
  await checkRefused(client, volume, ["PATH_INVALID"]);
  run("mount", "-o", "remount,bind,ro", path.join(volume, "closed"));
  await checkRefused(client, volume, ["PATH_INVALID", "VOLUME_READ_ONLY"]);
});

test("a directory from a lower layer of overlayfs is deleted with all its files", async (t) => {
  if (process.getuid?.() !== 0) return t.skip("mounting needs root");
  const cleanup = Cleanup.of(t);
  const base = await tempVolume(cleanup);
  const [lower, upper, work, merged] = ["lower", "upper", "work", "merged"].map((name) => path.join(base, name));
  for (const directory of [lower, upper, work, merged]) mkdirSync(directory as string);
  tree(lower as string);
  mkdirSync(path.join(lower as string, "closed/d/e"));
  writeFileSync(path.join(lower as string, "closed/d/e/f"), "deep");
  giveToOrdinaryUser(base);
  // Containers mount like this. Without redirect_dir, a directory from a lower layer cannot be renamed.
  const options = `lowerdir=${lower},upperdir=${upper},workdir=${work},redirect_dir=off`;
  run("mount", "-t", "overlay", "overlay", "-o", options, merged as string);
  cleanup.defer(() => run("umount", "-l", merged as string));
  const volume = merged as string;
  const client = await serve(cleanup, volume);
  await client.remove("closed", { recursive: true });
  assert.equal(existsSync(path.join(volume, "closed")), false, "acknowledged, and still there");
  await client.write("closed/d/e/f", bytes("again"));
  await client.move("open", "closed/open");
  assert.deepEqual(readdirSync(volume).sort(), [".safefile", "closed"]);
  assert.equal(Buffer.from((await client.readRevision("closed/d/e/f", 1)).bytes).toString(), "deep");
});
