import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { FIRST_SEED } from "../support/seed.js";
import { HAPPENINGS } from "./fault-injector.js";
import { CUTS_OF_TWO } from "./history-disk.js";
import { runSeed } from "./run.js";

const SEEDS = Number(process.env.SAFEFILE_TEST_SEEDS ?? 40);
const ONE = process.env.SAFEFILE_SIM_SEED;
/** With fewer seeds, some kinds of fault may be missing by chance. */
const SEEDS_FOR_ALL = 500;
/** Only ends what hangs. Beside other files, a seed with two disks takes more than a second. */
const SEED_MS_MAX = 2_500;
const TWICE = 12;
const MAIN = path.join(import.meta.dirname, "main.js");
/** Consequences of faults that must happen, too. */
const FOLLOWING = [
  "replayed after a cut",
  "EXTERNAL found",
  "link made",
  "answered NOT_COMMITTED LOCK_FENCED",
  "answered with the first outcome",
  "incarnation left",
  "finished on the lane",
  "group committed",
  "grouped append that borrows",
  "begun again",
  "token given",
  "head read",
  "index moved",
  "one index for all replicas",
  "baton retired beside callers",
  "cold path hot again",
];

test(`a run with the same seed is the same twice, for ${TWICE} seeds`, async () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + TWICE; seed++) {
    const first = await runSeed(seed);
    const second = await runSeed(seed);
    assert.equal(first.steps, second.steps, `seed ${seed}`);
    assert.equal(first.traceHash, second.traceHash, `seed ${seed}`);
  }
});

const from = ONE === undefined ? FIRST_SEED : Number(ONE);
const seeds = ONE === undefined ? SEEDS : 1;
test(`I1 to I10, I17: ${seeds} simulated runs of several replicas from seed ${from} keep every promise`, {
  timeout: 120_000 + seeds * SEED_MS_MAX,
}, async (t) => {
  // Runs in another process, because the hooks of the test runner make each await many times slower.
  const env = { ...process.env, SEEDS: String(seeds), FROM: String(from), VIOLATIONS: "1" };
  const run = spawn(process.execPath, ["--enable-source-maps", MAIN], { env, stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => run.kill("SIGKILL"));
  const [output, code] = await Promise.all([text(run.stdout), once(run, "exit").then(([exitCode]) => exitCode)]);
  assert.equal(code, 0, `SAFEFILE_SIM_SEED=<the seed> shows it again:\n${output}`);
  t.diagnostic(output.trimEnd().split("\n").at(-1) ?? "");
  const happened = new Set(output.split("\n").flatMap((line) => /^ *[1-9]\d* {2}(.+)$/.exec(line)?.[1] ?? []));
  // A kind of fault that never happened proves nothing.
  if (process.env.DISKS === "2" && seeds > 1) for (const what of CUTS_OF_TWO) assert(happened.has(what), what);
  if (process.env.LOGS === "1" && seeds > 1) assert(happened.has("written in place"));
  if (seeds >= SEEDS_FOR_ALL)
    for (const what of [...HAPPENINGS, ...FOLLOWING]) assert(happened.has(what), `no seed had this: ${what}`);
});
