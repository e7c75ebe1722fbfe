/**
 * A real tree is captured, ruined by plain commands, and restored from a snapshot. SAFEFILE_TEST_TREE names the tree,
 * such as /usr/share. By default it is some of the installed packages.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import path from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { Cleanup } from "../support/cleanup.js";
import { safefile, tempDir } from "../support/cli.js";
import { startRedis } from "../support/redis.js";
import { runReplicasAsRoot, startReplica } from "../support/replica.js";

// The tree has files of several owners, which only root can put back.
runReplicasAsRoot();

const TREE = process.env.SAFEFILE_TEST_TREE;
const PACKAGES = fileURLToPath(new URL("../../../node_modules", import.meta.url));
const hasTools = ["setfacl", "setfattr"].every((name) => spawnSync(name, ["--version"]).status === 0);
const skip = !hasTools && "setfacl and setfattr are not installed";

/** What a tree of packages lacks. Owners need root. */
const EXTRAS = `
mkdir -p extras/empty extras/shared; cd extras
echo private > private; chmod 600 private; echo tool > tool; chmod 755 tool; : > nothing
echo twice > linked; ln linked linked-too; truncate -s 40M sparse
ln -s nowhere dangling; ln -s /etc/hostname absolute; ln -s shared directory-link
echo noted > noted; setfattr -n user.note -v kept noted; setfattr -n user.note -v kept shared
setfacl -m u:4321:r noted; setfacl -m u:4321:rx -m d:u:4321:rx shared; chmod g+s shared; chmod +t empty
if [ "$(id -u)" = 0 ]; then chown -h 4321:4322 private dangling shared; fi`;

/** `pick TYPE EVERY FROM` selects entries by their position in the sorted tree. */
const RUIN = `
pick() { find . -mindepth 1 -type "$1" -print0 | sort -z | awk -v RS='\\0' -v ORS='\\0' "NR % $2 == $3"; }
echo ruined > ../../ruined; touch -d 2001-01-01 ../../ruined
pick f 7 0 | xargs -0r rm
pick f 23 1 | xargs -0rn1 cp -p ../../ruined
pick f 7 2 | xargs -0r chmod 640
pick f 97 3 | xargs -0rn1 ln -sf /dev/null
pick l 3 0 | xargs -0r rm
pick l 29 1 | xargs -0rn1 ln -sfn elsewhere
pick d 5 0 | xargs -0r chmod 700
pick d 19 18 | xargs -0r rm -rf
mkdir -p added/below; echo new > added/below/file; ln -s below added/link
if [ -d extras ]; then cd extras
  setfattr -x user.note shared || true; setfacl -bk shared || true; chmod a-st shared empty || true
  rm -rf noted private tool; mkdir tool; ln -sfn tool private; ln -sfn private dangling
fi`;

/** Links have no attributes of users, and times are compared for files only. */
const ATTRIBUTES = `
find . -printf '%p %y %m %U:%G %l\\n' | sort
find . -type f -printf '%p %TY-%Tm-%Td %TH:%TM\\n' | sort
find . ! -type l -print0 | sort -z | xargs -0 getfattr -hd -e hex -m '^(user|system)\\.'`;
const INODES = "find . -printf '%p %i %n %s %T@ %C@\\n' | sort";

test("a captured tree is untouched, and comes back from a snapshot after plain commands have ruined it", {
  skip,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const [original, above, redis] = await Promise.all([tempDir(cleanup), tempDir(cleanup), startRedis({ cleanup })]);
  const volume = path.join(above, "volume");
  const live = path.join(volume, "tree");
  const shell = (cwd: string, script: string, ...args: string[]): string[] => {
    const options = { cwd, encoding: "latin1", maxBuffer: 1024 ** 3, env: { ...process.env, LC_ALL: "C" } } as const;
    return execFileSync("bash", ["-eo", "pipefail", "-c", script, "bash", ...args], options).split("\n");
  };
  const assertSame = (found: string[], expected: string[]): void => {
    const only = (lines: string[], others: Set<string>) => lines.filter((line) => !others.has(line)).slice(0, 20);
    assert.deepEqual(only(found, new Set(expected)), only(expected, new Set(found)));
    assert.equal(found.join("\n"), expected.join("\n"));
  };
  if (TREE) shell(original, 'cp -a "$1/." .', TREE);
  else shell(original, 'cp -a "$1"/{.bin,@bufbuild/protobuf,pino,yaml} .', PACKAGES);
  shell(original, EXTRAS);
  shell(above, 'mkdir volume; cp -a "$1" volume/tree', original);
  const attributes = shell(original, ATTRIBUTES);
  const inodes = shell(live, INODES);
  const { address } = await startReplica({ cleanup, volume, redis: [redis.url] });
  const run = async (code: number, ...args: string[]): Promise<void> => {
    const startMs = performance.now();
    const { stdout, stderr, ...ended } = await safefile(args, { address });
    assert.equal(ended.code, code, `${args.join(" ")}\n${stdout.slice(-2_000)}${stderr.slice(-4_000)}`);
    t.diagnostic(
      `${args.join(" ")}, ${Math.round(performance.now() - startMs)} ms: ${stdout.trim().split("\n").at(-1)}`,
    );
  };

  await run(0, "capture", "tree");
  await run(0, "snapshot", "create", "tree", "before");
  assertSame(shell(live, INODES), inodes);
  await run(0, "status", "tree", "--check");

  shell(live, RUIN);
  await run(8, "status", "tree", "--check");
  await run(0, "restore", "tree", "--tree", "--snapshot", "before", "--delete-extra", "--keep-times");
  assertSame(shell(above, 'diff -r --no-dereference "$1" "$2" || true', original, live), [""]);
  assertSame(shell(live, ATTRIBUTES), attributes);
  await run(0, "status", "tree", "--check");
});
