import { PathNotPlainError } from "../../errors/index.js";
import type { Submit } from "./submit.js";

/**
 * An operation lacks a prerequisite, usually because it has met a symbolic link. Nothing was changed, and the operation
 * can be retried. `needs` is:
 *
 *     upgrade     the volume's format is too old to record symlinks, or permission changes of directories
 *     directory   the source is a symlink, which needs a temporary directory instead of a single temporary file
 */
export class LinkMetError extends PathNotPlainError {
  constructor(
    path: string,
    readonly needs: "upgrade" | "directory",
  ) {
    super({ path, what: "symlink" });
  }
}

/**
 * Retries an operation after a LinkMetError, with the prerequisite met. `upgrade` throws while a replica of an older
 * version runs.
 */
export const withLinks =
  (submit: Submit, upgrade: (signal: AbortSignal) => Promise<void>): Submit =>
  async (first, onBegin) => {
    const met = new Set<LinkMetError["needs"]>();
    for (let wanted = first; ; )
      try {
        return await submit(wanted, onBegin);
      } catch (error) {
        if (!(error instanceof LinkMetError) || met.has(error.needs)) throw error;
        met.add(error.needs);
        if (error.needs === "upgrade") await upgrade(wanted.signal);
        else wanted = { ...wanted, intents: wanted.intents.map((intent) => ({ ...intent, isLink: true })) };
      }
  };
