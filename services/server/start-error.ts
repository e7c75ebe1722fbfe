import { ConfigError } from "../config/config.js";
import { exitCodeOf, pauseBeforeExit } from "../config/refused-start.js";
import { EXIT_FAILED } from "../model/exit-codes.js";

/** A problem that keeps a server from starting. The message says how to solve it, and the cause whether it may pass. */
export class StartError extends Error {}

/** Prints why the start failed, and exits. `refusedCode` is the exit code for a StartError. */
export function stopWith(error: unknown, refusedCode = exitCodeOf(error)): Promise<never> {
  if (error instanceof ConfigError) return stop(`The settings cannot be used:\n${error.message}`, exitCodeOf(error));
  if (error instanceof StartError) return stop(error.message, refusedCode);
  return stop(`The start has failed: ${String(error)}`, EXIT_FAILED);
}

async function stop(text: string, code: number): Promise<never> {
  process.stderr.on("error", () => undefined).write(`${text}\n`);
  await pauseBeforeExit(code);
  process.exit(code);
}
