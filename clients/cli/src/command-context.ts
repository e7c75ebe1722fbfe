import type { SafefileClient } from "@safefile/client";
import { spelled } from "#services/model/paths/spelling.js";
import { CliError, EXIT } from "./failure.js";
import type { Output } from "./output.js";
import type { ProgressOptions } from "./progress.js";

/** What every command receives. */
export interface CommandContext {
  readonly client: SafefileClient;
  /** The address of the service, for messages. */
  readonly address: string;
  /**
   * The volume's name from --volume. The client's methods add it to their requests, but a command that sends a raw
   * request with `client.call` must add it itself.
   */
  readonly volume?: string;
  readonly output: Output;
  readonly progress: ProgressOptions;
  /** From --timeout. The client has it as its default deadline. */
  readonly timeoutMs?: number;
  /** Aborted by Ctrl-C. */
  readonly signal: AbortSignal;
  readonly now: () => Date;
}

/**
 * Normalizes a typed path: `./a/`, `/a` and `a` are the same, and `.` is the root. Valid Unicode is converted to NFC. A
 * path that is not UTF-8 keeps its bytes, in escaped form.
 */
export function volumePath(typed: string): string {
  const names = typed.split("/").filter((name) => name !== "" && name !== ".");
  return typed.isWellFormed() ? names.join("/").normalize("NFC") : spelled(names.join("/"));
}

/** `volumePath` for a command that cannot work on the root. */
export function filePath(typed: string): string {
  const path = volumePath(typed);
  if (path === "") throw new CliError(`"${typed}" names no file of the volume`, EXIT.usage);
  return path;
}

/** The last name of a path. */
export function baseName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** `1 file`, `2 files`. */
export function count(number: number, noun: string): string {
  return `${number} ${noun}${number === 1 ? "" : "s"}`;
}
