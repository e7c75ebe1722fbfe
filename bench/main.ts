/** `make bench`, also with CASE=quick: compares Safefile with what people would use instead, in interleaved rounds. */

import { execFileSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { loadavg, tmpdir } from "node:os";
import path from "node:path";
import { Cleanup } from "../test/support/cleanup.js";
import { CASES, type Case, type RowName } from "./cases.js";
import { auditEntries } from "./figures/audit.js";
import { callerLimits } from "./figures/caller-limits.js";
import { capture } from "./figures/capture.js";
import { coldPaths } from "./figures/cold-paths.js";
import { compaction } from "./figures/compaction.js";
import { fairShares } from "./figures/fair-shares.js";
import { figuresTable, type Measure } from "./figures/figure.js";
import { forgetting } from "./figures/forgetting.js";
import { largeContents } from "./figures/large-contents.js";
import { largeTransaction } from "./figures/large-transaction.js";
import { libraries } from "./figures/libraries.js";
import { listing } from "./figures/listing.js";
import { log } from "./figures/log.js";
import { memory } from "./figures/memory.js";
import { mirror } from "./figures/mirror.js";
import { onePath } from "./figures/one-path.js";
import { packedHistory } from "./figures/packed-history.js";
import { putAndGet } from "./figures/put.js";
import { replay } from "./figures/replay.js";
import { revisions } from "./figures/revisions.js";
import { scale } from "./figures/scale.js";
import { versions } from "./figures/versions.js";
import type { Findings } from "./load.js";
import { cluster } from "./patterns/cluster.js";
import { fleet } from "./patterns/fleet.js";
import { latency } from "./patterns/latency.js";
import { CLUSTER, FLEET, LATENCY } from "./patterns/patterns.js";
import { LeftOutError } from "./peers.js";
import { ContenderProcess } from "./process.js";
import { type Found, tableOf } from "./report.js";
import { machine, mayRecord, publish } from "./results.js";
import { isServer, Server } from "./servers.js";
import { isQuick, MS, ROUNDS, WARM_MS } from "./settings.js";

/** Runs only the cases and figures whose title contains one of these words. */
const ONLY = (process.env.SAFEFILE_BENCH_CASES ?? "").split(",").filter(Boolean);

/** A run of some cases is mostly an experiment, so it only prints unless it is told to record. */
const isRecorded = !isQuick && (ONLY.length === 0 || process.env.SAFEFILE_BENCH_RECORD === "1") && mayRecord();

/** The beginnings of the names that run only when they are asked for, so that the rest ends within 25 minutes. */
const ON_REQUEST = [
  ...["Cost of whole files", "Ten files", "Stat", "Growth", "revisions", "packed history", "scale", "cold paths"],
  "large contents",
  "libraries",
  ...["compaction", "forgetting", "versions", "replay", "large transaction", "capture", "mirror", FLEET],
];

/** What the results say below a table: the build of a contender, or why it could not be compared. */
const notes = new Map<string, string>();

const noteLeftOut =
  (name: string) =>
  (error: unknown): undefined => {
    if (!(error instanceof LeftOutError)) throw error;
    notes.set(name, `left out: ${error.message}`);
  };

/** Runs each workload once, with as many callers as in the measurement. */
async function warmUp(started: ContenderProcess | Server, { columns }: Case): Promise<void> {
  const loads = new Map(columns.map(({ load }) => [`${load.workload} ${load.paths === "new"}`, load]));
  for (const load of loads.values()) await started.run({ ...load, ms: WARM_MS / loads.size });
}

/** Runs every contender in every column, round by round. Each round begins with another contender. */
async function runCase(each: Case, base: string): Promise<Found> {
  const cleanup = new Cleanup();
  try {
    const processes = new Map<RowName, ContenderProcess | Server>();
    for (const name of each.contenders) {
      const starting = isServer(name) ? Server.start(cleanup, name, base) : ContenderProcess.start(cleanup, name, base);
      const started = await starting.catch(noteLeftOut(name));
      if (!started) continue;
      if (started instanceof Server && started.started.version) notes.set(name, started.started.version);
      processes.set(name, started);
      await warmUp(started, each);
    }
    const names = [...processes.keys()];
    if (names.length === 0) throw new LeftOutError(notes.get(each.contenders[0] ?? ""));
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
  "line in place": log,
  memory,
  "put and get": putAndGet,
  revisions,
  "packed history": packedHistory,
  scale,
  "large contents": largeContents,
  "cold paths": coldPaths,
  compaction,
  forgetting,
  versions,
  replay,
  "large transaction": largeTransaction,
  capture,
  mirror,
  listing,
  "audit entries": auditEntries,
  "caller limits": callerLimits,
  "fair shares": fairShares,
};

/** The measurements that write their own table. */
const TABLES = { [CLUSTER]: cluster, [FLEET]: fleet, [LATENCY]: latency, libraries };

async function measure<T>(each: (cleanup: Cleanup, directory: string) => Promise<T>, base: string): Promise<T> {
  const cleanup = new Cleanup();
  try {
    const directory = await mkdtemp(path.join(base, "figure-"));
    cleanup.defer(() => rm(directory, { recursive: true, force: true }));
    return await each(cleanup, directory);
  } finally {
    await cleanup.end();
  }
}

const isWanted = (name: string): boolean =>
  ONLY.length > 0
    ? ONLY.some((word) => name.includes(word))
    : isQuick || !ON_REQUEST.some((start) => name.startsWith(start));

const NAMES = [...CASES.map(({ title }) => title), ...Object.keys(TABLES), ...Object.keys(FIGURES)];
const unknown = ONLY.find((word) => !NAMES.some((name) => name.includes(word)));
if (unknown) {
  process.stderr.write(`SAFEFILE_BENCH_CASES: none of these names contains "${unknown}":\n${NAMES.join("\n")}\n`);
  process.exit(2);
}
if (ONLY.length === 0 && !isQuick)
  process.stderr.write(`Left out, unless SAFEFILE_BENCH_CASES names them: ${ON_REQUEST.join(", ")}\n`);

/** The command that repeats one measurement with the settings of this run. */
function commandFor(name: string): string {
  const settings = Object.entries(process.env)
    .filter(([variable, value]) => value && /^SAFEFILE_BENCH_(?!(CASES|RECORD|DIR|WHERE)$)/.test(variable))
    .map(([variable, value]) => `${variable}=${value}`)
    .sort();
  // A comma separates the words of SAFEFILE_BENCH_CASES.
  const words = name.replace(/\s*\d*,.*/, "");
  return [`SAFEFILE_BENCH_CASES="${words}"`, ...settings, `make ${isQuick ? "bench CASE=quick" : "bench"}`].join(" ");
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

const notesOf = ({ contenders }: Case): string =>
  contenders.flatMap((name) => (notes.has(name) ? [`\n- ${name}: ${notes.get(name)}`] : [])).join("");

try {
  for (const each of CASES.filter(({ title, isQuick: isShort }) => (!isQuick || isShort) && isWanted(title)))
    await report(each.title, async () => {
      const table = tableOf(each, await runCase(each, base));
      return `${ROUNDS} rounds of ${MS} ms after ${WARM_MS / 1_000} s of warming up.\n${table}${notesOf(each)}`;
    });
  for (const [name, each] of Object.entries(TABLES))
    if (!isQuick && isWanted(name)) await report(name, () => measure(each, base));
  for (const [name, each] of Object.entries(FIGURES))
    if (!isQuick && isWanted(name)) await report(name, async () => figuresTable(await measure(each, base)));
} finally {
  await rm(base, { recursive: true, force: true });
}
