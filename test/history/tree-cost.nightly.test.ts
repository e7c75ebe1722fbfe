/** What the measurement and the purge of a small tree read beside a large one. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { ALL_RIGHTS } from "../../services/api/grpc/rights.js";
import { BlockKind } from "../../services/history/packs/block.js";
import { PurgeProgress } from "../../services/history/purge/purge-progress.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { Cleanup } from "../support/cleanup.js";
import { World } from "../support/core.js";
import { countPackReads } from "../support/pack-reads.js";
import { Edits } from "./deltas/edits.js";
import { FAST, purge } from "./forget/fixture.js";

const signal = new AbortController().signal;
const world = await World.within(Cleanup.of({ after }));
const core = await world.core({ ...FAST, hasThread: true });
const { history } = core;

function put(path: string, content: Buffer): void {
  mkdirSync(`${world.root}/${path.slice(0, path.lastIndexOf("/"))}`, { recursive: true });
  writeFileSync(`${world.root}/${path}`, content);
}

// All lie in one pack. `z` has bytes of `small`, far away in the table.
for (let at = 0; at < 3_000; at++) put(`${at % 2 ? "large" : "small.old"}/${at % 10}/${at}`, randomBytes(8_000));
const [twin, moved] = [randomBytes(5_000), randomBytes(300_000)];
for (const tree of ["a", "small", "z"]) put(`${tree}/twin`, twin);
for (const tree of ["small", "z"]) put(`${tree}/moved`, moved);
put("small/secret", Buffer.from("password=correct-horse-battery"));
await core.captures.capture({ tree: "", identity: "", labels: {}, signal });
const edits = new Edits(core);
edits.live.set("z/moved", moved).set("small/secret", Buffer.from("password=correct-horse-battery"));
for (const path of ["small/twin", "small/moved"]) await core.remove(path);
// The bytes of `small/moved` stay live only through a chain of deltas that begins outside the tree.
for (const [from, to] of [
  ["z/moved", "y/moved"],
  ["y/moved", "x/moved"],
] as const) {
  await edits.move(from, to);
  await history.compact();
}
// Each copy is found only by the digest of the edit before it.
const CHAIN = ["small/secret", "copies/1", "copies/2", "copies/3", "copies/4", "copies/5"];
for (const [at, path] of CHAIN.slice(1).entries()) {
  await edits.write(path, edits.live.get(CHAIN[at]!)!);
  await edits.append(path, "more");
}
await history.compact();
let allBlocks = 0;
for (const pack of (await history.manifests.current()).manifest.packs)
  allBlocks += (await history.packs.file(pack)).blocksOf(BlockKind.revisions).length;

async function figuresOf(tree: string, measured: string) {
  const placeOf = (path: string) => path.split("/")[0]!;
  const holdings = await history.holdings({ trees: [measured], placeOf, rights: ALL_RIGHTS, signal });
  const figures = [...holdings.entries()].flatMap(([place, each]) =>
    place === tree ? { ...each, storedBytes: Math.round(each.storedBytes) } : [],
  );
  return { figures, parts: await holdings.parts() };
}

test("a tree has the figures that it has in a measurement of the whole volume", async () => {
  for (const tree of ["a", "copies", "large", "small", "x", "y", "z"]) {
    const { figures } = await figuresOf(tree, tree);
    assert(figures.length > 0);
    assert.deepEqual(figures, (await figuresOf(tree, "")).figures, tree);
  }
  const { parts } = await figuresOf("small", "small");
  assert(parts.find(({ kind }) => kind === "live")!.storedBytes > moved.length / 3);
});

test("the size of a small tree reads few blocks and heads of a large one", async (t) => {
  const reads = countPackReads(t);
  const measure = (tree: string) => {
    history.emptyCaches();
    return reads.during(() => figuresOf("small", tree));
  };
  const [small, whole] = [await measure("small"), await measure("")];
  t.diagnostic(JSON.stringify({ allBlocks, small, whole }));
  assert(small.distinctBlocks < allBlocks / 5, `${small.distinctBlocks} of ${allBlocks} blocks`);
  assert(small.leaves < whole.leaves / 2, `${small.leaves} of ${whole.leaves} leaves`);
});

test("a purge finds a long chain of copies in one pass, and decodes no record of another tree", async (t) => {
  const reads = countPackReads(t);
  history.emptyCaches();
  let left: string[] = [];
  const seen = await reads.during(async () => {
    const { remaining } = await purge(core, "small", { isRecursive: true, keepsLive: true, dryRun: true });
    left = remaining.map(({ path, revision }) => `${path} ${revision}`);
  });
  t.diagnostic(JSON.stringify({ allBlocks, seen }));
  const copies = CHAIN.slice(1).flatMap((path) => [`${path} 1`, `${path} 2`]);
  assert.deepEqual(left, ["a/twin 1", ...copies, "x/moved 1", "y/moved 1", "z/moved 1", "z/twin 1"]);
  assert(seen.blocks < 2 * allBlocks, `${seen.blocks} reads of ${allBlocks} blocks`);
  assert(seen.records < 100, `${seen.records} records`);
});

test("a purge names its stages, and their counts reach their totals", async (t) => {
  const progress = new PurgeProgress();
  const ends: string[] = [];
  const enter = progress.enter.bind(progress);
  t.mock.method(progress, "enter", (...next: Parameters<typeof enter>) => {
    ends.push(progress.total > 0 && progress.done === progress.total ? `${progress.stage} all` : progress.stage);
    enter(...next);
  });
  await history.purge({
    path: "x" as FilePath,
    revision: 0,
    isRecursive: true,
    keepsLive: true,
    dryRun: false,
    progress,
  });
  assert.deepEqual(
    [...ends, progress.stage],
    ["WAITING", "SELECTING", "REMOVING all", "WAITING", "SEARCHING all", "FINISHING"],
  );
});
