import { setMaxListeners } from "node:events";
import { PassThrough } from "node:stream";
import { buffer, text } from "node:stream/consumers";

type Program = typeof import("../../clients/cli/src/program.js");

const program = new URL("./dist/program.js", import.meta.resolve("@safefile/cli/package.json"));
const { programOf, runCommand }: Program = await import(program.href);
const NEVER = new AbortController().signal;
// As in the command: each call under way listens to it.
setMaxListeners(0, NEVER);
const now = () => new Date();

/** Runs the command in the test's process, because its start takes longer than most commands. It has no stdin. */
export async function runHere(
  args: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
  signal: AbortSignal = NEVER,
  encoding: BufferEncoding = "utf8",
) {
  const stdout = new PassThrough();
  const stderr = new PassThrough();
  const printed = Promise.all([buffer(stdout), text(stderr)]);
  const code = await runCommand(args, { stdout, stderr, env, signal, now });
  stdout.end();
  stderr.end();
  const [out, err] = await printed;
  return { code, stdout: out.toString(encoding), stderr: err };
}

/** The command with all its subcommands and options. */
export const commandTree = () =>
  programOf({ stdout: new PassThrough(), stderr: new PassThrough(), env: {}, signal: NEVER, now }).command;
