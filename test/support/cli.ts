import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { chmod, mkdtemp, realpath } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { type Cleanup, endWithParent } from "./cleanup.js";
import { IS_ROOT } from "./ordinary-user.js";
import { removeTree } from "./volume.js";

/** The Node that runs the command. scripts/lowest-node.sh sets an older one than runs the tests. */
export const NODE = process.env.SAFEFILE_TEST_COMMAND_NODE ?? process.execPath;
export const MAIN = fileURLToPath(new URL("./bundle/safefile.cjs", import.meta.resolve("@safefile/cli/package.json")));

export interface CliRun {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CliOptions {
  readonly address: string;
  readonly cwd?: string;
  readonly stdin?: string | Uint8Array;
  readonly env?: Readonly<Record<string, string>>;
  /** Sends SIGINT after this line appeared on stdout or stderr. */
  readonly interruptAt?: RegExp;
}

/** With one of these words, the command may read stdin, hand its streams to another program, or examine its process. */
const PROCESS_WORDS = /^(-|\/dev\/(std|fd).*|--run|append|patch|edit|mcp|mount|doctor)$/;
/** The command takes these from its caller. Node and the libraries read other variables from the process. */
const PASSED_VARIABLES = ["SAFEFILE_ADDRESS", "SAFEFILE_PROFILE", "SAFEFILE_TOKEN_FILE"];

/** Whether a command needs a process of its own. */
export function needsProcess(
  args: readonly string[],
  { stdin, interruptAt, env = {} }: Omit<CliOptions, "address">,
): boolean {
  if (NODE !== process.execPath || stdin !== undefined || interruptAt !== undefined) return true;
  return (
    args.some((word) => PROCESS_WORDS.test(word)) || Object.keys(env).some((name) => !PASSED_VARIABLES.includes(name))
  );
}

/** The test's own working directory, while a command runs in this process. */
let ownDirectory: string | undefined;

/**
 * Runs the command, in the test's process where that makes no difference: the start of a process takes twenty times as
 * long as most commands. A process has one working directory, so a second command at the same time gets its own.
 */
export async function safefile(args: readonly string[], options: CliOptions): Promise<CliRun> {
  if (ownDirectory !== undefined || needsProcess(args, options)) return await safefileProcess(args, options);
  ownDirectory = process.cwd();
  try {
    const { runHere } = await import("../clients/in-process.js");
    if (options.cwd) process.chdir(options.cwd);
    return await runHere(args, environmentOf(options), undefined, "latin1");
  } finally {
    if (options.cwd) process.chdir(ownDirectory);
    ownDirectory = undefined;
  }
}

/** The words of a command. A string is split at its spaces. */
type Words = string | readonly string[];

/** Runs a command that must exit with `code`. */
export async function exitsWith(code: number, words: Words, options: CliOptions): Promise<CliRun> {
  const args = typeof words === "string" ? words.split(" ") : words;
  const run = await safefile(args, options);
  assert.equal(run.code, code, `${args.join(" ")}\n${run.stdout}${run.stderr}`);
  return run;
}

/** The same, and returns its stdout followed by its stderr. */
export async function outputOf(code: number, words: Words, options: CliOptions): Promise<string> {
  const { stdout, stderr } = await exitsWith(code, words, options);
  return stdout + stderr;
}

/** Runs a command that must succeed, and returns its stdout. */
export async function stdoutOf(words: Words, options: CliOptions): Promise<string> {
  return (await exitsWith(0, words, options)).stdout;
}

const environmentOf = ({ address, env }: CliOptions) => ({ ...process.env, SAFEFILE_ADDRESS: address, ...env });

/** Runs the bundled command in its own process. */
export async function safefileProcess(args: readonly string[], options: CliOptions): Promise<CliRun> {
  const child = spawn(NODE, [MAIN, ...args], {
    cwd: options.cwd ?? ownDirectory,
    env: environmentOf(options),
    stdio: ["pipe", "pipe", "pipe"],
  });
  endWithParent(child);
  const out: Buffer[] = [];
  const err: Buffer[] = [];
  let interrupted = options.interruptAt === undefined;
  const look = () => {
    if (interrupted || !options.interruptAt?.test(Buffer.concat([...out, ...err]).toString())) return;
    interrupted = true;
    child.kill("SIGINT");
  };
  for (const [stream, chunks] of [
    [child.stdout, out],
    [child.stderr, err],
  ] as const) {
    stream.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      look();
    });
  }
  child.stdin.on("error", () => undefined);
  child.stdin.end(options.stdin ?? "");
  const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
  return { code, stdout: Buffer.concat(out).toString("latin1"), stderr: Buffer.concat(err).toString() };
}

/** Parses one JSON object per line. */
export function jsonLines(stdout: string): Record<string, unknown>[] {
  return Buffer.from(stdout, "latin1")
    .toString()
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}

export async function tempDir(cleanup: Cleanup): Promise<string> {
  const dir = await mkdtemp(path.join(await realpath(tmpdir()), "safefile-local-"));
  cleanup.defer(() => removeTree(dir));
  // A replica must reach the files there.
  if (IS_ROOT) await chmod(dir, 0o755);
  return dir;
}
