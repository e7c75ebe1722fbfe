import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { constants } from "node:os";
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { accessWords } from "../access.js";
import { CliError } from "../failure.js";
import { Interrupted } from "../interruption.js";
import type { Invocation } from "../invocation.js";

const PROGRAM = "safefile-mount";
const HELP = `
DIR must be empty. It shows what you may read, until Ctrl-C or \`fusermount -u DIR\`:
  snapshots/NAME/   each snapshot; snapshots/KEY=VALUE/ has those with that label
  captures/TIME/    each recent capture that has found a change
  at/TIME/          any time that --as-of takes

This runs the program ${PROGRAM}, which needs Linux with FUSE, and no root.`;
const WAYS_TO_GET = [
  "The server's archive has it as bin/safefile-mount. To build it, run this in a clone of the repository, with Go:",
  "  clients/go/cmd/safefile-mount/build.sh ~/.local/bin/safefile-mount",
];

/** Adds the command that starts the mount, which is a program of its own: clients/go/cmd/safefile-mount. */
export function addMount(program: Command, invocation: Invocation): void {
  program
    .command("mount <dir>")
    .description("show snapshots, captures and any earlier time as a read-only directory")
    .addHelpText("after", HELP)
    .action(async (dir: string) => {
      const { around, options } = invocation;
      // Node cannot pass bytes that are not UTF-8 as an argument, so the mount program would get a different name.
      if (!dir.isWellFormed()) throw new CliError(`The name of the directory is not UTF-8. Give it to ${PROGRAM}.`);
      const timeout = options.timeout === undefined ? [] : ["--timeout", `${options.timeout}ms`];
      const words = [...accessWords(program), ...timeout, "--", dir];
      const child = spawn(programFile(), words, { stdio: "inherit", env: around.env });
      invocation.exitCode = await exitOf(child, around.signal);
    });
}

/**
 * Finds the mount program. In the server's release archive, the program is in `bin/` and this code is in
 * `lib/cli/bundle/`, so a relative path leads to it. In any other installation it is looked up on the PATH.
 */
function programFile(): string {
  const isInstalled = import.meta.url.endsWith("/lib/cli/bundle/commands/mount.js");
  const beside = fileURLToPath(new URL(`../../../../bin/${PROGRAM}`, import.meta.url));
  return isInstalled && existsSync(beside) ? beside : PROGRAM;
}

/**
 * Waits for the mount program and returns its exit code. After a signal it sends SIGTERM and keeps waiting, so that the
 * directory is unmounted by the time this command exits.
 */
async function exitOf(child: ChildProcess, signal: AbortSignal): Promise<number> {
  const passOn = (): void => {
    if (signal.reason instanceof Interrupted) signal.reason.isPatient = true;
    child.kill("SIGTERM");
  };
  if (signal.aborted) passOn();
  signal.addEventListener("abort", passOn, { once: true });
  try {
    await once(child, "exit");
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const problem = code === "ENOENT" ? "is not on the PATH" : `cannot be started (${message})`;
    throw new CliError(`The mount needs the program ${PROGRAM}, which ${problem}.`, undefined, {
      details: WAYS_TO_GET,
    });
  } finally {
    signal.removeEventListener("abort", passOn);
  }
  return child.exitCode ?? 128 + constants.signals[child.signalCode!];
}
