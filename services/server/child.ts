import type { ChildProcess } from "node:child_process";
import { waitFor } from "../model/async/waiting.js";

/** Resolves with the exit code or signal once a process has ended, or with the reason why it could not start. */
export function ended(child: ChildProcess): Promise<string> {
  const how = (): string => child.signalCode ?? `code ${child.exitCode}`;
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve(how());
  return new Promise((resolve) => {
    child.once("error", (error) => resolve(error.message)).once("exit", () => resolve(how()));
  });
}

/** Ends a process with SIGTERM, after `msMax` with SIGKILL, and waits for its end. */
export async function end(child: ChildProcess | undefined, msMax: number): Promise<void> {
  if (child?.pid === undefined) return;
  const over = ended(child);
  child.kill("SIGTERM");
  if (await waitFor(over, msMax)) return;
  child.kill("SIGKILL");
  await over;
}
