/**
 * `grep -r` over a mounted snapshot of FILES (8,000) real files, beside `restic mount` of the same tree. Each of ROUNDS
 * (3) has a new tree and new mounts. A small round that does not count warms the replica up.
 */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { buildMount } from "../scripts/packages/mount.js";
import { Cleanup, endWithParent } from "../test/support/cleanup.js";
import { tempDir } from "../test/support/cli.js";
import { startWorld } from "../test/support/world.js";
import { Restic } from "./contenders/restic.js";
import { median } from "./load.js";
import { peer } from "./peers.js";
import { processorUs } from "./processor-time.js";
import { FILES_USUAL, RealTree } from "./trees/real-tree.js";

const FILES = Number(process.env.FILES ?? FILES_USUAL);
const ROUNDS = Number(process.env.ROUNDS ?? 3);
const WARM_UP_FILES = 1_500;

const run = promisify(execFile);
/** Later trees have their bytes swapped, so only a single letter is found in all. */
const grep = async (cwd: string): Promise<string[]> =>
  (await run("grep", ["-rac", "e", "."], { cwd, env: { ...process.env, LC_ALL: "C" }, maxBuffer: 2 ** 30 })).stdout
    .split("\n")
    .sort();

const cleanup = new Cleanup();
try {
  const restic = await peer("restic");
  const { version } = new Restic(restic);
  const work = await tempDir(cleanup);
  const program = path.join(work, "safefile-mount");
  const past = path.join(work, "past");
  buildMount(program);
  mkdirSync(past);
  const { client, replica, volume } = await startWorld(cleanup);
  const ofRestic = {
    RESTIC_REPOSITORY: `${work}/restic`,
    RESTIC_PASSWORD: "safefile",
    RESTIC_CACHE_DIR: `${work}/cache`,
  };
  const env = { ...process.env, ...ofRestic };
  await run(restic, ["--quiet", "init"], { env });
  console.log((await run(restic, ["version"])).stdout.trim());
  let expected: string[] = [];

  /** Mounts, and times the search in `top`. */
  const timed = async (name: string, [command, ...words]: string[], top: string, server?: number): Promise<number> => {
    const mount = spawn(command!, [...words, past], { env, stdio: "ignore" });
    endWithParent(mount);
    const ended = once(mount, "exit");
    try {
      for (let tries = 0; !existsSync(path.join(past, "snapshots")); await sleep(50))
        assert.ok(mount.exitCode === null && ++tries < 1_200, `${name} has not mounted`);
      const used = () => [mount.pid, server].map((pid) => (pid ? processorUs(pid) / 1e6 : 0));
      const before = used();
      const startMs = performance.now();
      const found = await grep(path.join(past, top));
      const seconds = (performance.now() - startMs) / 1_000;
      const [own, ofServer] = used().map((each, at) => (each - before[at]!).toFixed(2));
      console.log(`${name.padEnd(16)}${seconds.toFixed(2)} s; processor: mount ${own} s, replica ${ofServer} s`);
      assert.deepEqual(found, expected);
      return seconds;
    } finally {
      mount.kill("SIGINT");
      await ended;
    }
  };
  const ratios: number[] = [];
  const source = new RealTree();
  for (let round = 0; round <= ROUNDS; round++) {
    const name = `tree-${round}`;
    const files = round === 0 ? WARM_UP_FILES : FILES;
    const cwd = path.join(volume, name);
    const { sizeBytes } = source.write(cwd, files);
    await client.snapshots.create(name, name);
    await run(restic, ["--quiet", "backup", "."], { env, cwd });
    expected = await grep(cwd);
    console.log(`${round === 0 ? "warm-up" : `round ${round}`}: ${files} files, ${Math.round(sizeBytes / 1e6)} MB`);
    const theirs = await timed("restic mount", [restic, "mount"], "snapshots/latest");
    const words = [program, "--address", replica.address];
    const ours = await timed("safefile mount", words, `snapshots/${name}/${name}`, replica.pid);
    if (round > 0) ratios.push(ours / theirs);
  }
  console.log(`grep -r takes ${median(ratios).toFixed(2)} times as long as over a mount of ${version}`);
} finally {
  await cleanup.end();
}
