/** Counts how often each byte of a tree passes through SHA-256, and where (docs/internals/digests.md). */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { plant } from "../capture/engine/fixture.js";
import { stored } from "../integrity/verify/store.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";

const COMMAND = fileURLToPath(new URL("../../../clients/cli/bundle/safefile.cjs", import.meta.url));
const COUNTER = new URL("./digest-counter.js", import.meta.url).href;
const SIZES = [100_000, 300_000, 700_000, 900_000, 1_000_000, 1_500_000, 2 ** 21, 3_000_000];
const TREE_BYTES = SIZES.reduce((sum, each) => sum + each);
const run = promisify(execFile);

test("each way digests a byte only as often as the table says, and those of trees not on the event loop", async (t) => {
  const cleanup = Cleanup.of(t);
  const dir = await tempDir(cleanup);
  fs.chmodSync(dir, 0o755);
  const counting = (name: string) => {
    fs.writeFileSync(`${dir}/${name}`, "");
    fs.chmodSync(`${dir}/${name}`, 0o666);
    return { NODE_OPTIONS: `--import ${COUNTER}`, COUNT_DIGESTS: `${dir}/${name}` };
  };
  let contentBytes = TREE_BYTES;
  const passes = (name: string, where: string): number => {
    const lines = fs.readFileSync(`${dir}/${name}`, "utf8").split("\n");
    const sizes = lines.filter((line) => line.startsWith(where)).map((line) => Number(line.split(" ")[1]));
    return Number((sizes.reduce((sum, each) => sum + each, 0) / contentBytes).toFixed(1));
  };
  const { replica, volume } = await startWorld(cleanup, { ...counting("replica"), SAFEFILE_RESTORE_GROUP_MIN: "4" });
  const counted = async (...words: string[]) => {
    fs.truncateSync(`${dir}/replica`);
    const env = { PATH: process.env.PATH, SAFEFILE_ADDRESS: replica.address, ...counting("command") };
    await run(process.execPath, [COMMAND, ...words], { env });
    return {
      loop: passes("replica", "loop"),
      threads: passes("replica", "threads"),
      command: passes("command", "loop"),
    };
  };
  const storedBytes = () =>
    stored(volume, "{objects/*,history/packs}/*").reduce((sum, file) => sum + fs.statSync(file).size, 0);
  const files = Object.fromEntries(SIZES.map((sizeBytes, at) => [at, randomBytes(sizeBytes)]));
  for (const root of [`${volume}/captured`, `${dir}/source`]) plant(root, files);
  // A sync reads a young file twice.
  for (const name of Object.keys(files)) fs.utimesSync(`${dir}/source/${name}`, 1e9, 1e9);

  assert.deepEqual(await counted("snapshot", "create", "captured", "one"), { loop: 0, threads: 3, command: 0 });
  const beforeBytes = storedBytes();
  fs.rmSync(`${volume}/captured`, { recursive: true });
  assert.deepEqual(await counted("restore", "captured", "--snapshot", "one"), { loop: 0, threads: 2, command: 0 });
  assert(storedBytes() < 1.01 * beforeBytes, "the restore has stored contents again");
  assert.deepEqual(await counted("sync", `${dir}/source`, "synced"), { loop: 0, threads: 4, command: 1 });
  assert.deepEqual(await counted("get", "-r", "synced", `${dir}/got`), { loop: 0, threads: 1, command: 1 });
  for (const copy of [`${volume}/captured`, `${volume}/synced`, `${dir}/got`])
    await run("diff", ["-r", `${dir}/source`, copy]);

  // A larger file would be sealed, and its blocks be digested, too.
  contentBytes = 4_000_000;
  fs.writeFileSync(`${dir}/one`, randomBytes(contentBytes));
  assert.deepEqual(await counted("put", `${dir}/one`, "one"), { loop: 1, threads: 0, command: 1 });
  assert.deepEqual(await counted("get", "one", `${dir}/back`), { loop: 1, threads: 0, command: 1 });
  assert.deepEqual(await counted("cp", "one", "two"), { loop: 1, threads: 0, command: 0 });
  assert.deepEqual(await counted("rm", "two"), { loop: 0, threads: 0, command: 0 });
  assert.deepEqual(await counted("restore", "two"), { loop: 1, threads: 0, command: 0 });
  assert.deepEqual(await counted("patch", "one", "--edit", "0:3:new"), { loop: 2, threads: 0, command: 0 });
  assert.deepEqual(await counted("mv", "one", "three"), { loop: 0, threads: 0, command: 0 });
  assert.deepEqual(await counted("chmod", "600", "three"), { loop: 0, threads: 0, command: 0 });
  for (const copy of [`${dir}/back`, `${volume}/two`]) await run("cmp", [`${dir}/one`, copy]);
});
