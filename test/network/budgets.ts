/** The most requests that each kind of change may make on a network volume (docs/internals/network-volumes.md). */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { moveOf } from "../../services/api/file-ops/move-file.js";
import type { SubtreeIntent } from "../../services/model/large-change.js";
import { type FilePath, pathHash } from "../../services/model/paths/path.js";
import { shardOf } from "../../services/storage/protocol/baton.js";
import { etagOf } from "../../services/storage/protocol/heads.js";
import { ANYTHING } from "../../services/trees/expansion.js";
import { succeeded } from "../../services/volume/volume.js";
import { type Core, toRemove, toWrite } from "../support/core.js";
import { contentOf, submit, writing } from "../trees/scenario.js";
import type { Pair } from "./cases.js";
import { type Cost, RequestMeter } from "./request-meter.js";

/** The least count of so many runs is judged. A first use or a timer, such as a lease's, can only add requests. */
const RUNS = 4;
const TREE_FILES = 40;
const UNCONDITIONAL = { precondition: ANYTHING, targetPrecondition: ANYTHING, overwrite: false };

interface Budget {
  readonly most: Cost;
  readonly moreOnNfs?: Partial<Cost>;
  /** `at` names the files of this run. The rows run in order, and `at("rested…")` exists at first. */
  change(core: Core, at: (name: string) => FilePath): Promise<unknown>;
}

/** A deleted file takes one more rename across directories. */
const DELETION_ON_NFS = { changes: 1, chain: 1, across: 1 };
/** A replaced file is held by a link, which is made and removed. Only a transaction waits for these two calls. */
const OVERWRITE_ON_NFS = { changes: 2 };

const RESTED = ["rested", "rested-a", "rested-b"];
const BUDGETS: Record<string, Budget> = {
  "a rested file": {
    most: { changes: 11, chain: 6, across: 1, reads: 10, redis: 6, redisChain: 1 },
    moreOnNfs: OVERWRITE_ON_NFS,
    change: (core, at) => core.write(at("rested"), "second"),
  },
  "a busy file": {
    most: { changes: 6, chain: 4, across: 1, reads: 1, redis: 6, redisChain: 1 },
    moreOnNfs: OVERWRITE_ON_NFS,
    change: (core, at) => core.write(at("rested"), "third"),
  },
  "a new file": {
    most: { changes: 12, chain: 7, across: 0, reads: 4, redis: 6, redisChain: 1 },
    change: (core, at) => core.write(at("new"), "first"),
  },
  "a transaction of two rested files": {
    most: { changes: 24, chain: 7, across: 3, reads: 18, redis: 8, redisChain: 1 },
    moreOnNfs: { changes: 4, chain: 2 },
    change: (core, at) => core.changeAll([toWrite(at("rested-a"), "a"), toWrite(at("rested-b"), "b")]),
  },
  "a move": {
    most: { changes: 22, chain: 14, across: 3, reads: 5, redis: 8, redisChain: 1 },
    moreOnNfs: DELETION_ON_NFS,
    change: (core, at) => core.changeAll(moveOf(at("new"), at("moved"), UNCONDITIONAL)),
  },
  "a delete": {
    most: { changes: 10, chain: 8, across: 2, reads: 2, redis: 6, redisChain: 1 },
    moreOnNfs: DELETION_ON_NFS,
    change: (core, at) => core.changeAll([toRemove(at("moved"))]),
  },
};

const measure = ({ one, tamper, roots }: Pair, work: () => Promise<unknown>) =>
  RequestMeter.of(one, tamper, roots[0], work);
const writeAll = (core: Core, paths: readonly string[]) =>
  submit(core, { intents: [], large: writing(Object.fromEntries(paths.map((path) => [path, path]))) }, "");
const changeWholes = (core: Core, wholes: readonly object[]) =>
  submit(core, { intents: [], large: { intents: [], wholes: wholes as SubtreeIntent[] } }, "");
const filesIn = (tree: string): string[] => Array.from({ length: TREE_FILES }, (_, at) => `${tree}/${at}`);

/** Makes the shared directories that a volume in use has already. */
async function makeShards({ volume }: Core, paths: readonly FilePath[]): Promise<void> {
  for (const name of paths.map(pathHash).flatMap((hash) => [shardOf(hash), `births/${hash[0]}`]))
    await succeeded(volume.makeDirectory(volume.control(name)), ["EEXIST"]);
}

function excessOf(
  title: string,
  { most, moreOnNfs }: Budget,
  meters: readonly RequestMeter[],
  isNfs = false,
): string[] {
  return (Object.keys(most) as (keyof Cost)[]).flatMap((count) => {
    const least = Math.min(...meters.map(({ cost }) => cost[count]));
    const allowed = most[count] + ((isNfs && moreOnNfs?.[count]) || 0);
    return least > allowed ? `${title}: ${count} ${least} > ${allowed}: ${meters.at(-1)?.rounds.join(" | ")}` : [];
  });
}

export const BUDGET_CASES: Readonly<Record<string, (pair: Pair) => Promise<void>>> = {
  async "each change keeps its budget of requests, and no directory is locked by every write"(pair) {
    const { one, other } = pair;
    const runs = Array.from({ length: RUNS }, (_, run) => (name: string) => `d/${name}.${run}` as FilePath);
    await writeAll(
      other,
      runs.flatMap((at) => RESTED.map(at)),
    );
    await makeShards(
      one,
      runs.flatMap((at) => [...RESTED, "new", "moved"].map(at)),
    );
    await one.write("d/first", "opens the journal");
    const excess: string[] = [];
    for (const [title, budget] of Object.entries(BUDGETS)) {
      const meters: RequestMeter[] = [];
      for (const at of runs) meters.push(await measure(pair, () => budget.change(one, at)));
      excess.push(...excessOf(title, budget, meters, one.volume.hasSillyRenames));
      const common = [...(meters[0]?.locked ?? [])].filter((name) => meters.every(({ locked }) => locked.has(name)));
      if (budget.most.across <= 1) assert.deepEqual(common, [], title);
      await one.batons.kept.passAllOn();
    }
    assert.deepEqual(excess, []);
  },

  async "the move and the deletion of a tree keep their budget of renames"(pair) {
    const { one } = pair;
    await writeAll(one, filesIn("a"));
    for (const whole of [
      { action: "move", path: "a", target: "b" },
      { action: "delete", path: "b" },
    ]) {
      const { cost } = await measure(pair, () => changeWholes(one, [{ ...UNCONDITIONAL, ...whole }]));
      // One more for the old directory, and one for the new.
      assert(cost.across <= TREE_FILES * (one.volume.hasSillyRenames ? 2 : 1) + 2, `${whole.action}: ${cost.across}`);
    }
  },

  async "the copies of a deploy keep the budget of its first writes"(pair) {
    const { one, roots } = pair;
    await writeAll(one, ["first"]);
    let etag = "";
    const written = await measure(pair, async () => {
      etag = etagOf((await writeAll(one, filesIn("1"))).operation);
    });
    const precondition = { ...ANYTHING, etag };
    const copyTo = (tree: string) =>
      changeWholes(
        one,
        filesIn("1").map((path, at) => ({
          ...UNCONDITIONAL,
          action: "copy",
          path,
          target: `${tree}/${at}`,
          precondition,
        })),
      );
    const { cost } = await measure(pair, () => copyTo("2"));
    assert(cost.changes <= written.cost.changes, `${cost.changes} changes after ${written.cost.changes}`);
    // The copies read a few blocks of the pack, and nothing for each file.
    assert(cost.reads < written.cost.reads + TREE_FILES / 2, `${cost.reads} reads after ${written.cost.reads}`);
    assert.deepEqual(await readFile(`${roots[0]}/2/7`), contentOf("1/7"));
    await writeFile(`${roots[0]}/1/7`, "from outside");
    await assert.rejects(copyTo("3"), { reason: "PRECONDITION_FAILED" });
  },
};
