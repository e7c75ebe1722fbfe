/**
 * Runs the compiled tests. The last line of the output is `N passed, N failed, N skipped`.
 *
 *   node scripts/test.mjs [--tier TIER] [--part NAME] [--since COMMIT] [--new-seed] [--resume] [--list]
 *                         [--without WORD]... [WORD]...
 *
 * Words choose the files whose path contains one of them, and `--since` those that the changes since a commit can touch.
 * `--new-seed` draws a seed, and adds the files of the tiers before `--tier` that take one. `--resume` leaves out the
 * files that have passed in an earlier such run on the same sources. `--list` prints the files, and runs none.
 *
 * Fails if a test fails, if no test ran, or if a test's source is not compiled. Otherwise a test could silently stop
 * running.
 */
import { once, setMaxListeners } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { parseArgs } from "node:util";
import { IS_ROOT } from "../../test/support/ordinary-user.js";
import { redisServer } from "../../test/support/redis.js";
import { FIXED_SEED } from "../../test/support/seed.js";
import { changedSince } from "./commit.js";
import { fillCompileCache, shareCompileCache } from "./compile-cache.js";
import { endOf, type FailedFile, summaryOf } from "./failures.js";
import { type Counts, OUTSIDE_TESTS, runFile } from "./file-run.js";
import { ROOT, type TestFile, testFiles, titleOf } from "./files.js";
import { Progress } from "./progress.js";
import { rightsOf, scratchIn, scratchInMemory } from "./scratch.js";
import { NewSeed, PINNED_SEEDS, takesSeed, withPinnedSeeds } from "./seeds.js";
import { inSlots } from "./slots.js";
import { isOnDemand, keepsRoot, PARTS, partOf, runsAlone, TIERS, type Tier, tierOf } from "./tiers.js";
import { recordedTimes, reportTimes, type Time } from "./times.js";
import { touchedBy } from "./touched.js";
import { DROP_ROOT, openTheWay, ordinaryEnvironment } from "./without-root.js";

/** The limit for the whole run, in case a test file does not exit. */
const RUN_MS_MAX = Number(process.env.SAFEFILE_TEST_MINUTES ?? 75) * 60_000;
/** So few files do not repay the start of one more replica. */
const FEW_FILES = 10;
/** The assumed time of a file without a recorded one. It starts early, but not before the tours. */
const NEW_FILE_SECONDS = 60;
/** Four release files with so much processor time, on two processors, exceed their time limits. */
const HEAVY_PROCESSOR_SECONDS = 100;
const UNTRACKED_PROMISES = ["--import", new URL("./untracked-promises.js", import.meta.url).href];
const KNOWN_MODULES = ["--import", new URL("./known-modules.js", import.meta.url).href];
/** The tests of the command, as scripts/lowest-node.sh names them. */
const OF_COMMAND = "test/clients/cli";
/**
 * These files install packages, compile, or start hundreds of replicas, and their temporary directory is in memory if
 * there is enough. On the disk, each replica of another test would wait for their gigabytes, because it flushes the
 * whole file system.
 */
const IN_MEMORY = /^test\/(install\/(clients|npm|packages)|integrity\/repair\/)/;

interface Choice {
  readonly tier?: string;
  readonly part?: string;
  readonly since?: string;
  readonly "new-seed"?: boolean;
  readonly without?: readonly string[];
}

const recorded = new Map(recordedTimes().map((time) => [time.file, time]));
const secondsOf = ({ source }: TestFile): number => recorded.get(source)?.seconds ?? NEW_FILE_SECONDS;
const isHeavy = ({ source }: TestFile): boolean =>
  tierOf(source) === "release" && (recorded.get(source)?.processorSeconds ?? Infinity) >= HEAVY_PROCESSOR_SECONDS;

function changesOrRefusal(base: string): string[] {
  try {
    return changedSince(ROOT, base);
  } catch (error) {
    refuse(`Git cannot tell what has changed since "${base}": ${(error as Error).message}`);
  }
}

/** The files to run: the longest first, so that no long file runs alone in the end. */
function plan(
  { tier, part, since, without = [], "new-seed": isNewSeed }: Choice,
  words: readonly string[],
): TestFile[] {
  const earlier = TIERS.filter((_, at) => isNewSeed && at < TIERS.indexOf(tier as Tier));
  const isInTier = (file: TestFile): boolean =>
    tierOf(file.source) === tier || (earlier.includes(tierOf(file.source)) && takesSeed(file));
  const files = testFiles()
    .filter(({ source }) => words.length === 0 || words.some((word) => source.includes(word)))
    .filter(({ source }) => !without.some((word) => source.includes(word)))
    .filter((file) => tier === undefined || (isInTier(file) && (words.length > 0 || !isOnDemand(file.source))))
    .filter(({ source }) => part === undefined || partOf(source) === part);
  const chosen = since === undefined ? files : touchedBy(changesOrRefusal(since), files);
  return withPinnedSeeds(chosen).sort((left, right) => secondsOf(right) - secondsOf(left));
}

async function runAll(files: readonly TestFile[], progress?: Progress): Promise<Counts> {
  const ordinary = IS_ROOT ? ordinaryEnvironment() : undefined;
  shareCompileCache();
  if (files.length > FEW_FILES) await fillCompileCache();
  const wantsMemory = ({ source }: TestFile) => IN_MEMORY.test(source);
  const memory = files.some(wantsMemory) ? scratchInMemory() : undefined;
  // Where files keep what several of them would build.
  if (files.length > 1) process.env.SAFEFILE_TEST_SHARED ??= scratchIn(memory ?? tmpdir());
  const lowest = process.env.SAFEFILE_TEST_LOWEST_NODE;
  // A file that runs alone, as after a failure, tells which of its tests an uncaught error belongs to, and names
  // the lines of the sources. Source maps take a fifth of the start of each file.
  const execArgv = files.length > 1 ? [...UNTRACKED_PROMISES, ...KNOWN_MODULES] : ["--enable-source-maps"];
  const ending = new AbortController();
  const { signal } = ending;
  setTimeout(() => ending.abort(new Error("SAFEFILE_TEST_MINUTES")), RUN_MS_MAX).unref();
  // The runner stays until the running files have ended their servers and mounts. The replica that has filled the
  // compile cache has left handlers that would exit at once.
  for (const name of ["SIGINT", "SIGTERM"])
    process.removeAllListeners(name).on(name, () => ending.abort(new Error(name)));
  // After an abort, Node does not always end the report of a file.
  const aborted = once(signal, "abort").then(() => undefined);
  // Each running file listens to these.
  setMaxListeners(0, signal, process);

  const totals: Counts = { passed: 0, failed: 0, skipped: 0 };
  const times: Time[] = [];
  const failedFiles: FailedFile[] = [];
  let endedCount = 0;
  const rights = new Map([tmpdir(), process.env.SAFEFILE_TEST_DIR || tmpdir()].map((each) => [each, rightsOf(each)]));
  const runOne = async (file: TestFile): Promise<void> => {
    if (signal.aborted) return;
    const dropsRoot = IS_ROOT && !keepsRoot(file.source);
    const env = {
      ...(dropsRoot && ordinary),
      ...(memory && wantsMemory(file) && { TMPDIR: memory }),
      ...(lowest && file.source.startsWith(OF_COMMAND) && { SAFEFILE_TEST_COMMAND_NODE: lowest }),
      ...(file.pinnedSeed && { SAFEFILE_TEST_SAMPLE: file.pinnedSeed }),
    };
    const failedFile = {
      source: file.source,
      env: { ...process.env, SAFEFILE_TEST_SAMPLE: file.pinnedSeed ?? process.env.SAFEFILE_TEST_SAMPLE },
    };
    // Reports of several files would mix, so each is printed when its file has ended.
    let report = "";
    const write = (text: string): void => {
      if (files.length === 1) process.stdout.write(text);
      report += text;
    };
    const options = dropsRoot ? [...DROP_ROOT, ...execArgv] : execArgv;
    const run = await Promise.race([runFile(file.compiled, env, options, signal, write), aborted]);
    if (!run) {
      const assertion = `It had not ended when ${signal.reason.message} ended the run.\n${endOf(report)}`;
      return void failedFiles.push({ ...failedFile, failures: [{ test: OUTSIDE_TESTS, assertion }] });
    }
    progress?.add(titleOf(file), run);
    const { passed, failed, skipped, failures, isWhole: _, ...time } = run;
    if (files.length > 1)
      process.stdout.write(
        `\n== ${titleOf(file)}, ${time.seconds} s, ${time.processorSeconds} s of a processor\n${report}`,
      );
    totals.passed += passed;
    totals.failed += failed;
    totals.skipped += skipped;
    endedCount += 1;
    if (!file.pinnedSeed) times.push({ file: file.source, ...time });
    if (failed > 0) failedFiles.push({ ...failedFile, failures });
  };
  await inSlots(
    files.filter(({ source }) => !runsAlone(source)),
    runOne,
    isHeavy,
  );
  for (const file of files) if (runsAlone(file.source)) await runOne(file);

  reportTimes(times);
  if (failedFiles.length > 0) console.log(summaryOf(failedFiles));
  if (signal.aborted) {
    const unfinished = files.length - endedCount;
    console.log(`${signal.reason.message} ended the run. Files that are left, and count as failed: ${unfinished}.`);
    if (progress) console.log("The same command goes on with them.");
    totals.failed += unfinished;
  }
  // A test that keeps root can lock all other users of the machine out of these directories.
  for (const [directory, before] of rights) {
    if (rightsOf(directory) === before) continue;
    console.log(`${directory} had ${before} before the tests, and now has ${rightsOf(directory)}. Change it back.`);
    totals.failed += 1;
  }
  return totals;
}

/** Runs the files that have not passed yet. The counts include those that have. */
async function resume(files: readonly TestFile[]): Promise<Counts> {
  const progress = Progress.of(ROOT, process.env);
  if (!progress) {
    console.log("This is no git clone, so the run cannot remember what has passed.");
    return await runAll(files);
  }
  const earlier = progress.read();
  const left = files.filter((file) => !earlier.has(titleOf(file)));
  console.log(
    `${files.length - left.length} of ${files.length} files have passed before, as ${progress.file} records.`,
  );
  const totals = left.length > 0 ? await runAll(left, progress) : { passed: 0, failed: 0, skipped: 0 };
  for (const { passed, skipped } of files.flatMap((file) => earlier.get(titleOf(file)) ?? [])) {
    totals.passed += passed;
    totals.skipped += skipped;
  }
  return totals;
}

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}

async function main(): Promise<Counts> {
  const options = {
    tier: { type: "string" },
    part: { type: "string" },
    resume: { type: "boolean" },
    since: { type: "string" },
    "new-seed": { type: "boolean" },
    list: { type: "boolean" },
    without: { type: "string", multiple: true },
  } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const { tier, part } = values;
  if (tier !== undefined && !TIERS.some((each) => each === tier)) refuse(`There is no tier "${tier}".`);
  if (part !== undefined && !(part in PARTS))
    refuse(`There is no part "${part}". The parts are ${Object.keys(PARTS).join(", ")}.`);
  if (!/^\d{0,10}$/.test(process.env.SAFEFILE_TEST_SAMPLE ?? ""))
    refuse("SAFEFILE_TEST_SAMPLE must be a decimal number of up to ten digits.");
  const files = plan(values, positionals);
  if (values.list) {
    writeFileSync(process.stdout.fd, files.map((file) => `${titleOf(file)}\n`).join(""));
    process.exit(0);
  }
  const unmatched = positionals.filter((word) => !files.some(({ source }) => source.includes(word)));
  for (const word of unmatched) console.error(`No file of this run has "${word}" in its path.`);
  const missing = files.filter(({ compiled }) => !existsSync(path.join(ROOT, compiled)));
  if (files.length > 0 && missing.length === 0) {
    process.env.REDIS_SERVER_BIN = redisServer();
    if (IS_ROOT) openTheWay();
    const isNew = values["new-seed"] && !process.env.SAFEFILE_TEST_SAMPLE;
    const newSeed = isNew ? new NewSeed(ROOT, process.argv.slice(2)) : undefined;
    process.env.SAFEFILE_TEST_SAMPLE ||= newSeed?.value ?? String(FIXED_SEED);
    console.log(`The seed of this run: SAFEFILE_TEST_SAMPLE=${process.env.SAFEFILE_TEST_SAMPLE}`);
    const counts = await (values.resume ? resume(files) : runAll(files));
    if (counts.failed === 0) newSeed?.forget();
    else if (newSeed) console.log(`If a file fails only with this seed, add both to ${PINNED_SEEDS} with the fix.`);
    return counts;
  }
  for (const { source } of missing) console.error(`Not compiled: ${source}. Run \`make build\`.`);
  if (files.length === 0) console.error("No test was found.");
  return { passed: 0, failed: Math.max(1, missing.length), skipped: 0 };
}

const { passed, failed, skipped } = await main();
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
process.exitCode = failed > 0 || passed === 0 ? 1 : 0;
