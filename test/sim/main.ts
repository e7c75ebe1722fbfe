/**
 * `make sim`: runs many seeds and prints what happened in them. SEEDS is their number, FROM the first one, FLAVOUR
 * loose or ordered. KIND=network runs only those of the seeds that draw a network volume.
 * In some seeds, and with COMPACT=1 in all, replicas compact and retire batons meanwhile. With MOVES=1 callers
 * also move files. With DISKS=2 the history lies on a second disk. With LOGS=1 callers mostly append in place.
 * With LOCKS=1 their changes name a lock, which passes on meanwhile.
 */
import { fastPathCounts } from "../../services/storage/protocol/fast-path/counts.js";
import { Simulation } from "./cluster.js";
import type { Flavour } from "./fake-disk.js";
import { runSeed } from "./run.js";

const seeds = Number(process.env.SEEDS ?? 1000);
const from = Number(process.env.FROM ?? 1);
const flavour = (process.env.FLAVOUR ?? "ordered") as Flavour;
const violationsMax = Number(process.env.VIOLATIONS ?? 10);

// Most errors of a run are expected, and their stacks take a fifth of its time. A single seed shows them.
if (seeds > 1) Error.stackTraceLimit = 0;

const startMs = Date.now();
const happened = new Map<string, number>();
let steps = 0;
const bad: number[] = [];
let ran = 0;
for (let seed = from; seed < from + seeds && bad.length < violationsMax; seed++) {
  if (process.env.KIND && new Simulation(seed).kind !== process.env.KIND) continue;
  const result = await runSeed(seed, flavour, process.env.COMPACT === "1");
  ran += 1;
  steps += result.steps;
  for (const [what, count] of result.happened) happened.set(what, (happened.get(what) ?? 0) + count);
  if (!result.violation) continue;
  bad.push(seed);
  process.stdout.write(`${result.violation}\n\n`);
}
happened.set("finished on the lane", fastPathCounts.finished);
happened.set("finished on the lane, with a kept baton", fastPathCounts.kept);
const seconds = (Date.now() - startMs) / 1000;
const { user, system } = process.cpuUsage();
const cpuSeconds = (user + system) / 1e6;
for (const [what, count] of [...happened].sort()) process.stdout.write(`${String(count).padStart(9)}  ${what}\n`);
process.stdout.write(
  `${ran} seeds (${flavour}) in ${seconds.toFixed(1)} s, ${(ran / cpuSeconds).toFixed(1)} a second of processor time, ${Math.round(steps / ran)} steps each; violations: ${bad.length === 0 ? "none" : bad.join(" ")}\n`,
  // After a violation there may be replicas that would go on for ever.
  () => process.exit(bad.length > 0 ? 1 : 0),
);
