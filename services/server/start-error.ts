import { ConfigError } from "../config/config.js";
import { EXIT_CONFIG, EXIT_FAILED } from "../model/exit-codes.js";

/** A problem that the user has to solve before a server can start. The message says how. */
export class StartError extends Error {}

/** Prints why the start failed, and exits. `refusedCode` is the exit code for a StartError. */
export function stopWith(error: unknown, refusedCode: number): never {
  if (error instanceof ConfigError) stop(`The settings cannot be used:\n${error.message}`, EXIT_CONFIG);
  if (error instanceof StartError) stop(error.message, refusedCode);
  stop(`The start has failed: ${String(error)}`, EXIT_FAILED);
}

function stop(text: string, code: number): never {
  process.stderr.write(`${text}\n`);
  process.exit(code);
}
