/** `make bench` and `make bench-quick`: compares Safefile with what people would use instead, in interleaved rounds. */

import { execFileSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { loadavg, tmpdir } from "node:os";
import path from "node:path";
import { Cleanup } from "../test/support/cleanup.js";
import { CASES, type Case } from "./cases.js";
import type { ContenderName } from "./contenders/index.js";
import { auditEntries } from "./figures/audit.js";
import { callerLimits } from "./figures/caller-limits.js";
import { capture } from "./figures/capture.js";
import { coldPaths } from "./figures/cold-paths.js";
import { compaction } from "./figures/compaction.js";
import { type Figure, figuresTable, type Measure } from "./figures/figure.js";
import { forgetting } from "./figures/forgetting.js";
import { largeTransaction } from "./figures/large-transaction.js";
import { listing } from "./figures/listing.js";
import { memory } from "./figures/memory.js";
import { mirror } from "./figures/mirror.js";
import { onePath } from "./figures/one-path.js";
import { packedHistory } from "./figures/packed-history.js";
import { putAndGet } from "./figures/put.js";
import { replay } from "./figures/replay.js";
import { revisions } from "./figures/revisions.js";
import { scale } from "./figures/scale.js";
import { trees } from "./figures/trees.js";
import { versions } from "./figures/versions.js";
import type { Findings } from "./load.js";
import { LeftOutError, peer } from "./peers.js";
import { ContenderProcess } from "./process.js";
import { type Found, tableOf } from "./report.js";
import { machine, publish } from "./results.js";
import { isQuick, MS, ROUNDS, WARM_MS } from "./settings.js";

/** Runs only the cases and figures whose title contains one of these words. */
const ONLY = (process.env.SAFEFILE_BENCH_CASES ?? "").split(",").filter(Boolean);

/** A run of some cases is mostly an experiment, so it only prints unless it is told to record. */
const isRecorded = !isQuick && (ONLY.length === 0 || process.env.SAFEFILE_BENCH_RECORD === "1");

/** Contenders that could not be compared, with the reason. */
const leftOut = new Map<string, string>();

const noteLeftOut =
  (name: string) =>
  (error: unknown): undefined => {
    if (!(error instanceof LeftOutError)) throw error;
    leftOut.set(name, error.message);
  };

/** Runs each workload once, with as many callers as in the measurement. */
async function warmUp(started: ContenderProcess, { columns }: Case): Promise<void> {
  const loads = new Map(columns.map(({ load }) => [load.workload, load]));
  for (const load of loads.values()) await started.run({ ...load, ms: WARM_MS / loads.size });
}

/** Runs every contender in every column, round by round. Each round begins with another contender. */
async function runCase(each: Case, base: string): Promise<Found> {
  const cleanup = new Cleanup();
  try {
    const processes = new Map<ContenderName, ContenderProcess>();
    for (const name of each.contenders) {
      const started = await ContenderProcess.start(cleanup, name, base).catch(noteLeftOut(name));
      if (!started) continue;
      processes.set(name, started);
      await warmUp(started, each);
    }
    const names = [...processes.keys()];
    const found = new Map(names.map((name) => [name, each.columns.map((): Findings[] => [])]));
    for (let round = 1; round <= ROUNDS; round++) {
      const first = round % names.length;
      const order = [...names.slice(first), ...names.slice(0, first)];
      for (const [column, { load }] of each.columns.entries())
        for (const name of order) {
          const findings = await processes.get(name)?.run({ ...load, ms: MS });
          if (findings) found.get(name)?.[column]?.push(findings);
        }
      process.stderr.write(`${each.title}: round ${round} of ${ROUNDS}, load ${loadavg()[0]?.toFixed(1)}\n`);
    }
    return found;
  } finally {
    await cleanup.end();
  }
}

const FIGURES: Readonly<Record<string, Measure>> = {
  "one path": onePath,
  memory,
  "put and get": putAndGet,
  revisions,
  "packed history": packedHistory,
  scale,
  "cold paths": coldPaths,
  compaction,
  forgetting,
  versions,
  replay,
  trees,
  "large transaction": largeTransaction,
  capture,
  mirror,
  listing,
  "audit entries": auditEntries,
  "caller limits": callerLimits,
};

async function measure(each: Measure, base: string): Promise<Figure[]> {
  const cleanup = new Cleanup();
  try {
    const directory = await mkdtemp(path.join(base, "figure-"));
    cleanup.defer(() => rm(directory, { recursive: true, force: true }));
    return await each(cleanup, directory);
  } finally {
    await cleanup.end();
  }
}

const isWanted = (name: string): boolean => ONLY.length === 0 || ONLY.some((word) => name.includes(word));

/** The command that repeats one measurement with the settings of this run. */
function commandFor(name: string): string {
  const settings = ["ROUNDS", "MS", "WARM_MS"].flatMap((each) => {
    const value = process.env[`SAFEFILE_BENCH_${each}`];
    return value ? [`SAFEFILE_BENCH_${each}=${value}`] : [];
  });
  // A comma separates the words of SAFEFILE_BENCH_CASES.
  const words = name.replace(/\s*\d*,.*/, "");
  return [`SAFEFILE_BENCH_CASES="${words}"`, ...settings, `make ${isQuick ? "bench-quick" : "bench"}`].join(" ");
}

const base = await mkdtemp(path.join(process.env.SAFEFILE_BENCH_DIR ?? tmpdir(), "safefile-bench-"));
const fileSystem = execFileSync("findmnt", ["-fno", "FSTYPE", "-T", base], { encoding: "utf8" }).trim();

/** Prints or records one section. A failure leaves the recorded one as it is, and the other measurements go on. */
async function report(name: string, measured: () => Promise<string>): Promise<void> {
  // Each file system has sections of its own. The README shows those of ext4.
  const title = `${name[0]?.toUpperCase()}${name.slice(1)}${fileSystem === "ext4" ? "" : `, on ${fileSystem}`}`;
  try {
    const table = await measured();
    const volume = process.env.SAFEFILE_BENCH_WHERE ?? fileSystem;
    const origin = `${machine()}, load ${loadavg()[0]?.toFixed(1)}. Volume: ${volume}.`;
    const section = `## ${title}\n\n${origin}\n\`${commandFor(name)}\`\n\n${table}\n`;
    if (isRecorded) await publish(section);
    else process.stdout.write(section);
  } catch (error) {
    if (error instanceof LeftOutError) return void process.stderr.write(`Skipped "${name}": ${error.message}\n`);
    process.exitCode = 1;
    process.stderr.write(`${title}: ${error instanceof Error ? error.stack : error}\n`);
  }
}

/** Says which contenders of a case were left out, and which build of MinIO ran. */
async function peersOf({ contenders }: Case): Promise<string> {
  const lines = contenders.flatMap((name) => (leftOut.has(name) ? [`Without ${name}: ${leftOut.get(name)}`] : []));
  if (contenders.includes("MinIO") && !leftOut.has("MinIO"))
    lines.push(execFileSync(await peer("minio"), ["--version"], { encoding: "utf8" }).split("\n", 1)[0] ?? "");
  return lines.map((line) => `\n- ${line}`).join("");
}

try {
  for (const each of CASES.filter(({ title, isQuick: isShort }) => (!isQuick || isShort) && isWanted(title)))
    await report(each.title, async () => {
      const table = tableOf(each, await runCase(each, base));
      return `${ROUNDS} rounds of ${MS} ms after ${WARM_MS / 1_000} s of warming up.\n${table}${await peersOf(each)}`;
    });
  for (const [name, each] of Object.entries(FIGURES))
    if (!isQuick && isWanted(name)) await report(name, async () => figuresTable(await measure(each, base)));
} finally {
  await rm(base, { recursive: true, force: true });
}
