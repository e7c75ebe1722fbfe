/**
 * `make bench CASE=pairs`: every pair of long calls on separate trees, beside writers, at one replica and at two. It
 * exits with 1 when a call fails or does not do its work, or when a pair takes longer than both alone plus SLACK_MS.
 * ONLY is a pattern for the titles of the pairs, such as `2: sync & purge`; such a run is printed and not recorded.
 */
import { Cleanup } from "../../test/support/cleanup.js";
import { median } from "../load.js";
import { publish } from "../results.js";
import { ROUNDS } from "../settings.js";
import { CALL_NAMES, type CallName } from "./calls.js";
import { type Findings, type Pair, passes, seconds, sectionOf } from "./report.js";
import { type Placed, Site } from "./site.js";

const ONLY = process.env.ONLY ? new RegExp(process.env.ONLY) : undefined;
/** Calls wait for the heartbeats of the other replica, so both orders take minutes more. */
const HAS_BOTH_ORDERS = process.env.ORDERS === "both" || ONLY !== undefined;
/** Its multiples spread evenly over the time of the longer call. */
const GOLDEN_RATIO = 0.618;
const READ_ALL_PACKS: readonly CallName[] = ["purge", "prune", "verify"];

const titleOf = (replicaCount: number, [first, second]: readonly CallName[]) => `${replicaCount}: ${first} & ${second}`;

/** At one replica the order of a pair means nothing. At two, each call goes to the older one in half of its pairs. */
function pairsAt(replicaCount: number): Array<readonly [CallName, CallName]> {
  const isTaken = (row: number, column: number): boolean => {
    // A replica refuses a second verification, as VerifyStore says.
    if (replicaCount === 1) return row < column || (row === column && CALL_NAMES[row] !== "verify");
    return HAS_BOTH_ORDERS || row <= column === ((row + column) % 2 === 0);
  };
  return CALL_NAMES.flatMap((first, row) =>
    CALL_NAMES.filter((_, column) => isTaken(row, column)).map((second) => [first, second] as const),
  ).filter((names) => ONLY?.test(titleOf(replicaCount, names)) ?? true);
}

/**
 * A median, since a call that waits for other replicas takes a heartbeat more or less, and its first run loads code.
 */
async function timeAlone(site: Site, call: Placed): Promise<number> {
  const times: number[] = [];
  while (times.length < ROUNDS) {
    const { ms, failures } = await site.time([call]);
    if (failures.length > 0) throw new Error(`A call has failed alone. ${failures.join("; ")}`);
    times.push(ms);
  }
  console.log(`${call.name} alone at replica ${call.replica + 1}: ${times.map(seconds).join(", ")} s`);
  return median(times);
}

async function measure(cleanup: Cleanup, replicaCount: number): Promise<Findings> {
  const site = await Site.start(cleanup, replicaCount);
  const aloneMs = Array.from({ length: replicaCount }, () => new Map<CallName, number>());
  const stale = aloneMs.map(() => new Set<CallName>());
  const aloneMsOf = async (name: CallName, replica: number): Promise<number> => {
    const known = aloneMs[replica]!;
    if (stale[replica]!.delete(name) || !known.has(name)) known.set(name, await timeAlone(site, { name, replica }));
    return known.get(name)!;
  };
  const pairs: Pair[] = [];
  for (const [at, [first, second]] of pairsAt(replicaCount).entries()) {
    // These read all packs, and the store grows with each pair. So each row measures them again.
    if (first !== pairs.at(-1)?.calls[0].name)
      for (const names of stale) for (const name of READ_ALL_PACKS) names.add(name);
    const firstMs = await aloneMsOf(first, 0);
    const secondMs = await aloneMsOf(second, replicaCount - 1);
    // The shorter call begins so early that it would end before the longer one.
    const delayMs = (firstMs - secondMs) * ((at * GOLDEN_RATIO) % 1);
    const calls = [
      { name: first, replica: 0, delayMs: Math.max(0, -delayMs) },
      { name: second, replica: replicaCount - 1, delayMs: Math.max(0, delayMs) },
    ] as const;
    const pair = { calls, aloneMs: firstMs + secondMs, ...(await site.time(calls)) };
    pairs.push(pair);
    console.log(
      `${passes(pair) ? "ok  " : "FAIL"} ${titleOf(replicaCount, [first, second]).padEnd(29)} ${seconds(pair.ms)} s;`,
      `each ${pair.eachMs.map(seconds).join(" and ")}, alone ${seconds(firstMs)} and ${seconds(secondMs)}`,
      ...pair.failures.map((failure) => `\n     ${failure}`),
    );
  }
  return { title: replicaCount === 1 ? "one replica" : "two replicas", aloneMs, pairs };
}

const all: Findings[] = [];
for (const replicaCount of [1, 2].filter((count) => pairsAt(count).length > 0)) {
  const cleanup = new Cleanup();
  all.push(await measure(cleanup, replicaCount).finally(() => cleanup.end()));
}
if (all.length === 0) throw new Error(`No pair has a title that matches ONLY=${process.env.ONLY}.`);
if (!ONLY) await publish(sectionOf(all));
process.exitCode = all.every(({ pairs }) => pairs.every(passes)) ? 0 : 1;
