import { spawn } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import type { Environment } from "@safefile/client";
import { CliError, EXIT } from "./failure.js";
import { Interrupted, signalsSeen } from "./interruption.js";

/** The person's editor. As for git, it is a shell command, so it may have arguments: `code --wait`. */
export class Editor {
  readonly #command: string;

  constructor(private readonly env: Environment) {
    const named = env.VISUAL?.trim() || env.EDITOR?.trim();
    if (!named && !process.stdin.isTTY)
      throw new CliError("There is no terminal for vi: name an editor in EDITOR. Nothing was done.", EXIT.usage);
    this.#command = named || "vi";
  }

  /**
   * Runs the editor on `file` and waits for it to exit. Keeps waiting after a signal, because the editor may still
   * save. Throws if a signal arrived or the exit code is not 0.
   */
  async open(file: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const env = { ...process.env, ...this.env };
    const child = spawn("/bin/sh", ["-c", `${this.#command} "$@"`, "sh", file], { stdio: "inherit", env });
    const passOn = (): void => {
      if (!(signal.reason instanceof Interrupted)) return;
      signal.reason.isPatient = true;
      // SIGINT is not forwarded, because the terminal has already sent it to the editor.
      if (signal.reason.signalName !== "SIGINT") child.kill(signal.reason.signalName);
    };
    signal.addEventListener("abort", passOn, { once: true });
    await once(child, "exit").finally(() => signal.removeEventListener("abort", passOn));
    await signalsSeen(signal);
    const code = child.exitCode ?? 128 + constants.signals[child.signalCode!];
    if (code !== 0) throw new CliError(`The editor ${this.#command} ended with code ${code}. Nothing was changed.`);
  }
}
