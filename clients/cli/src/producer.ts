import { spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { addAbortSignal } from "node:stream";
import { CliError } from "./failure.js";
import { signalsSeen, unlessInterrupted } from "./interruption.js";
import { ProcessGroup } from "./process-group.js";

/**
 * The shells that may run the command of `put --run`; the first that supports pipefail is used. Without --norc, bash
 * may run a startup file, whose output would be uploaded together with the command's.
 */
const SHELLS = [["/bin/sh"], ["bash", "--norc"]] as const;
/**
 * Wraps the user's command, which is in `$1`. Without pipefail, `dump | gzip` would succeed with half a dump. `| cat`
 * makes the command's stdout a real pipe. Node's own "pipe" is a socket, which the command could not open as
 * /dev/stdout.
 */
const SCRIPT = 'set -o pipefail; (eval "set --; $1") | cat';
/** How long a command may take to end once its output is no longer wanted. */
const END_MS_MAX = 2_000;

/**
 * Runs a shell command and passes its output to `work`. The command starts at the first read. If the command fails, the
 * iteration throws. Processes that still run when `work` ends are killed. `path` is only for the error message.
 */
export async function withProducer<T>(
  command: string,
  path: string,
  signal: AbortSignal,
  work: (pieces: AsyncIterable<Uint8Array>) => Promise<T>,
): Promise<T> {
  const shell = SHELLS.find(([name, ...args]) => spawnSync(name, [...args, "-c", "set -o pipefail"]).status === 0);
  if (shell === undefined) throw new CliError("--run needs bash, or a /bin/sh with pipefail. Nothing was done.");
  const piped = { shell, script: SCRIPT, args: ["sh", command] };
  let running: { readonly group: ProcessGroup; readonly ended: Promise<number> } | undefined;
  async function* pieces(): AsyncGenerator<Uint8Array, void, void> {
    signal.throwIfAborted();
    const id = randomUUID();
    const group = new ProcessGroup(piped, { ...process.env, SAFEFILE_RUN_ID: id }, `SAFEFILE_RUN_ID=${id}`, "pipe");
    const ended = group.ended();
    running = { group, ended };
    // Avoid an unhandled rejection: `ended` is awaited only after the output.
    ended.catch(() => undefined);
    yield* addAbortSignal(signal, group.stdout!);
    const code = await unlessInterrupted(ended, signal);
    running = undefined;
    if (code !== 0)
      throw new CliError(`The command ended with code ${code}, so ${path} was not written. Nothing was changed.`);
    // A command may exit with 0 after Ctrl-C although its output is truncated, so check for a signal, too.
    await signalsSeen(signal);
  }
  try {
    return await work(pieces());
  } finally {
    if (running) {
      const { group, ended } = running;
      group.signal("SIGTERM");
      group.stdout?.destroy();
      const killing = setInterval(() => group.signal("SIGKILL"), END_MS_MAX);
      await ended.catch(() => undefined);
      clearInterval(killing);
    }
  }
}
