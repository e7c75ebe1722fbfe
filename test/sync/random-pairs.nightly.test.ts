/** `sync --delete` beside rsync, on random pairs of trees. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { chmodSync, lutimesSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { FIRST_SEED } from "../support/seed.js";
import { changesIn, startSite, stateOf } from "./site.js";

const PAIRS = Number(process.env.SAFEFILE_TEST_TREE_PAIRS ?? 12);
/** Few, so that the two trees have most in common. "a", "a b" and "a.b" sort differently by names and by paths. */
const NAMES = ["a", "a b", "a.b", "-r", "*?[x]\\", "é😀", "\uffee", "...", "n".repeat(255)];
const TARGETS = ["a", "../a", "/nowhere", ".", Buffer.from("caf\xe9", "latin1")];
const CONTENTS = ["", "same size", "SAME SIZE", "large ".repeat(20_000)];

const rsync = (...args: string[]) => spawnSync("rsync", ["-ac", "--delete", ...args]).status;
const skip = spawnSync("rsync", ["--version"]).status !== 0 && "needs rsync";

/** Two calls with the same `shared` make trees that are alike, but for what `own` decides otherwise. */
function grow(root: string, shared: number, own: () => number, depth = 0): void {
  const common = randomFrom(shared);
  const pick = <T>(choices: readonly T[]): T => {
    const agreed = common();
    return choices[Math.floor((own() < 0.25 ? own() : agreed) * choices.length)]!;
  };
  mkdirSync(root, { recursive: true });
  chmodSync(root, pick([0o755, 0o755, 0o700, 0o775]));
  if (pick([false, false, false, true])) {
    // One that others may read would keep its directory closed, unlike with rsync.
    writeFileSync(`${root}/x.log`, "excluded", { mode: 0o600 });
    lutimesSync(`${root}/x.log`, 1, 1);
  }
  for (const name of NAMES) {
    const at = `${root}/${name}`;
    const type = pick(["file", "file", "link", depth < 2 ? "directory" : "none", ...Array(depth * 4 + 1).fill("none")]);
    const content = pick(CONTENTS);
    const mode = pick([0o644, 0o400, 0o755]);
    const target = pick(TARGETS);
    const seconds = pick([1, 1_700_000_000, 4_000_000_000]);
    const seed = Math.floor(common() * 2 ** 31);
    if (type === "directory") grow(at, seed, own, depth + 1);
    if (type === "file") writeFileSync(at, content, { mode });
    if (type === "link") symlinkSync(target, at);
    if (type === "file" || type === "link") lutimesSync(at, seconds, seconds);
  }
}

const { dir, volume, json, fails } = await startSite();

for (let seed = FIRST_SEED; seed < FIRST_SEED + PAIRS; seed++)
  test(`seed ${seed}: sync gives what rsync gives, does what its dry run lists, and is undone`, { skip }, async () => {
    const random = randomFrom(seed);
    const first = `${dir}/${seed}-1/`;
    const second = `${dir}/${seed}-2/`;
    const expected = `${dir}/${seed}-e/`;
    const live = `${volume}/${seed}/`;
    for (const root of [first, second]) grow(root, seed + 1e6, random);
    rsync(first, expected);
    // Half of the first trees are another program's, and have no revisions.
    if (seed % 2 === 0) rsync(first, live);
    else await json("sync", first, String(seed));
    const before = await stateOf(live);
    const excludes = seed % 3 === 0 ? ["--exclude", "*.log"] : [];
    const words = ["sync", second, String(seed), "--delete", "--allow-empty", ...excludes];
    if (rsync(...excludes, second, expected) !== 0) {
      // An excluded file keeps a directory that a file should replace.
      assert.match(await fails(4, ...words), /entries that stay/);
      return assert.deepEqual(await stateOf(live), before);
    }
    const planned = await json(...words, "--dry-run");
    assert.deepEqual(await stateOf(live), before);
    const done = await json(...words);
    const after = await stateOf(live);
    assert.deepEqual(after, await stateOf(expected));
    assert.deepEqual(changesIn(done), changesIn(planned));
    const listed = done.flatMap(({ path }) =>
      path && path !== String(seed) ? String(path).slice(`${seed}/`.length) : [],
    );
    const differing = [...new Set([...before.keys(), ...after.keys()])].filter(
      (name) => !isDeepStrictEqual(before.get(name), after.get(name)),
    );
    assert.deepEqual(listed.sort(), differing.sort());
    assert.deepEqual(changesIn(await json(...words)), []);
    for (const operation of done.at(-1)!.operationIds as string[])
      await json("undo", "--operation", operation, "--keep-times");
    assert.deepEqual(await stateOf(live), before);
  });
