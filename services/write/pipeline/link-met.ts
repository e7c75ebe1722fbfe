import { PathNotPlainError } from "../../errors/index.js";
import type { Submit } from "./submit.js";

/**
 * An operation has run into a symbolic link, and lacks a prerequisite. Nothing was changed, and it can be retried.
 * `needs` is:
 *
 *     upgrade     the format of the volume allows no links yet, or no new rights of a directory
 *     directory   its source turned out to be a link, and a link is staged in a directory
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
