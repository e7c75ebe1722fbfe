/**
 * Runs the compiled tests. The last line of the output is `N passed, N failed, N skipped`.
 *
 *   node scripts/test.mjs [--tier fast|slow|release] [--part NAME] [--resume] [--seconds N] [--without WORD]... [WORD]...
 *
 * Words choose the files whose path contains one of them. `--resume` leaves out the files that have passed in an
 * earlier such run on the same sources. `--seconds` leaves out the files of the rotation that would end later; each is
 * named, and counts as skipped.
 *
 * Fails if a test fails, if no test ran, or if a test's source is not compiled. Otherwise a test could silently stop
 * running.
 */
import { once, setMaxListeners } from "node:events";
import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { parseArgs } from "node:util";
import { IS_ROOT } from "../../test/support/ordinary-user.js";
import { redisServer } from "../../test/support/redis.js";
import { seedOf } from "./commit.js";
import { fillCompileCache, shareCompileCache } from "./compile-cache.js";
import { type Counts, runFile } from "./file-run.js";
import { ROOT, type TestFile, testFiles } from "./files.js";
import { Progress } from "./progress.js";
import { mayStart, rotationAt } from "./rotation.js";
import { rightsOf, scratchIn, scratchInMemory } from "./scratch.js";
import { inSlots } from "./slots.js";
import { keepsRoot, PARTS, partOf, runsAlone, TIERS, tierOf } from "./tiers.js";
import { recordedTimes, reportTimes, type Time } from "./times.js";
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
  readonly without?: readonly string[];
}

const recorded = new Map(recordedTimes().map((time) => [time.file, time]));
const secondsOf = ({ source }: TestFile): number => recorded.get(source)?.seconds ?? NEW_FILE_SECONDS;
const isHeavy = ({ source }: TestFile): boolean =>
  tierOf(source) === "release" && (recorded.get(source)?.processorSeconds ?? Infinity) >= HEAVY_PROCESSOR_SECONDS;

/** The files to run: the longest first, so that no long file runs alone in the end, and then the rotation. */
function plan({ tier, part, without = [] }: Choice, words: readonly string[]): TestFile[] {
  const rotated = tier === "slow" ? rotationAt(Number(process.env.SAFEFILE_TEST_SAMPLE)) : [];
  return testFiles()
    .filter(({ source }) => words.length === 0 || words.some((word) => source.includes(word)))
    .filter(({ source }) => !without.some((word) => source.includes(word)))
    .filter(({ source }) => tier === undefined || tierOf(source) === tier || rotated.includes(source))
    .filter(({ source }) => part === undefined || partOf(source) === part)
    .sort(
      (left, right) =>
        rotated.indexOf(left.source) - rotated.indexOf(right.source) || secondsOf(right) - secondsOf(left),
    );
}

async function runAll(files: readonly TestFile[], secondsMax: number, progress?: Progress): Promise<Counts> {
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
  const leftOut: string[] = [];
  const failures = new Map<string, string>();
  const rights = new Map([tmpdir(), process.env.SAFEFILE_TEST_DIR || tmpdir()].map((each) => [each, rightsOf(each)]));
  const runOne = async (file: TestFile): Promise<void> => {
    if (!mayStart(file.source, secondsOf(file), secondsMax - process.uptime())) return void leftOut.push(file.source);
    if (signal.aborted) return;
    const dropsRoot = IS_ROOT && !keepsRoot(file.source);
    const env = {
      ...(dropsRoot && ordinary),
      ...(memory && wantsMemory(file) && { TMPDIR: memory }),
      ...(lowest && file.source.startsWith(OF_COMMAND) && { SAFEFILE_TEST_COMMAND_NODE: lowest }),
    };
    // Reports of several files would mix, so each is printed when its file has ended.
    let report = "";
    const write = (text: string): void => {
      if (files.length === 1) process.stdout.write(text);
      else report += text;
    };
    const options = dropsRoot ? [...DROP_ROOT, ...execArgv] : execArgv;
    const run = await Promise.race([runFile(file.compiled, env, options, signal, write), aborted]);
    if (!run) return void console.log(`\n== ${file.source} did not end\n${report}`);
    progress?.add(file.source, run);
    const { passed, failed, skipped, isWhole: _, ...time } = run;
    if (files.length > 1)
      process.stdout.write(
        `\n== ${file.source}, ${time.seconds} s, ${time.processorSeconds} s of a processor\n${report}`,
      );
    totals.passed += passed;
    totals.failed += failed;
    totals.skipped += skipped;
    times.push({ file: file.source, ...time });
    if (failed > 0) failures.set(file.source, report.split("failing tests:").at(-1) ?? "");
  };
  await inSlots(
    files.filter(({ source }) => !runsAlone(source)),
    runOne,
    isHeavy,
  );
  for (const file of files) if (runsAlone(file.source)) await runOne(file);

  if (leftOut.length > 0)
    console.log(
      `\nNo time was left for these files of the rotation. Each counts as skipped:\n${leftOut.sort().join("\n")}`,
    );
  totals.skipped += leftOut.length;
  reportTimes(times);
  for (const [source, report] of failures) {
    console.log(`\n== ${source} failed\n${report.trim()}`);
    const variables = [`SAFEFILE_TEST_SAMPLE=${process.env.SAFEFILE_TEST_SAMPLE}`];
    if (lowest && source.startsWith(OF_COMMAND)) variables.push(`SAFEFILE_TEST_LOWEST_NODE=${lowest}`);
    console.log(`To repeat it: ${variables.join(" ")} make test TESTS=${source}`);
  }
  if (signal.aborted) {
    const unfinished = files.length - times.length - leftOut.length;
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
    return await runAll(files, Infinity);
  }
  const earlier = progress.read();
  const left = files.filter(({ source }) => !earlier.has(source));
  console.log(
    `${files.length - left.length} of ${files.length} files have passed before, as ${progress.file} records.`,
  );
  const totals = left.length > 0 ? await runAll(left, Infinity, progress) : { passed: 0, failed: 0, skipped: 0 };
  for (const { passed, skipped } of files.flatMap(({ source }) => earlier.get(source) ?? [])) {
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
    seconds: { type: "string" },
    without: { type: "string", multiple: true },
  } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const { tier, part } = values;
  if (tier !== undefined && !TIERS.some((each) => each === tier)) refuse(`There is no tier "${tier}".`);
  if (part !== undefined && !(part in PARTS))
    refuse(`There is no part "${part}". The parts are ${Object.keys(PARTS).join(", ")}.`);
  if (!/^\d+$/.test(values.seconds ?? "0")) refuse("--seconds must be a whole number.");
  process.env.SAFEFILE_TEST_SAMPLE ||= String(seedOf(ROOT));
  if (!/^\d{1,10}$/.test(process.env.SAFEFILE_TEST_SAMPLE))
    refuse("SAFEFILE_TEST_SAMPLE must be a decimal number of up to ten digits.");
  const files = plan(values, positionals);
  const unmatched = positionals.filter((word) => !files.some(({ source }) => source.includes(word)));
  for (const word of unmatched) console.error(`No file of this run has "${word}" in its path.`);
  const missing = files.filter(({ compiled }) => !existsSync(path.join(ROOT, compiled)));
  if (files.length > 0 && missing.length === 0) {
    process.env.REDIS_SERVER_BIN = redisServer();
    if (IS_ROOT) openTheWay();
    console.log(`The seed of this run: SAFEFILE_TEST_SAMPLE=${process.env.SAFEFILE_TEST_SAMPLE}`);
    return await (values.resume ? resume(files) : runAll(files, Number(values.seconds ?? Infinity)));
  }
  for (const { source } of missing) console.error(`Not compiled: ${source}. Run \`make build\`.`);
  if (files.length === 0) console.error("No test was found.");
  return { passed: 0, failed: Math.max(1, missing.length), skipped: 0 };
}

const { passed, failed, skipped } = await main();
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
process.exitCode = failed > 0 || passed === 0 ? 1 : 0;
