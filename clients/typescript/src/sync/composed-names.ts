/**
 * A local name is sent with its own bytes. One that is not in NFC is sent in NFC instead where that is the same name for
 * everybody: macOS finds a file by any normal form, and versions up to 0.3.0 have written and taken only NFC.
 */
import type { SafefileClient } from "../client.js";
import { problemOfPath } from "../paths/path-problem.js";
import { spelled } from "../paths/spelling.js";
import { isReason } from "../safefile-error.js";

/** Whether the local `name` goes into `directory`, which is relative to the target, in NFC. */
export type IsComposed = (directory: string, name: string) => Promise<boolean>;

/** For a tree that is sent to `root`, or that follows the one there. Undefined stands for none. */
export const composedIn =
  (client: SafefileClient, root: string | undefined, signal: AbortSignal): IsComposed =>
  async (directory, name) => {
    const pathOf = (last: string) => [root, directory, last].filter(Boolean).join("/");
    const look = (last: string) =>
      client.stat(pathOf(last), { signal }).then(
        () => "found",
        (error: unknown) => {
          // Only a version without escapes refuses the spelling of a valid path.
          if (isReason(error, "PATH_INVALID") && error.metadata.field && !problemOfPath(pathOf(last)))
            return "older service";
          // The transfer reports what is wrong with the path or the rights.
          if (REFUSALS.some((reason) => isReason(error, reason))) return "missing";
          throw error;
        },
      );
    const own = await look(spelled(name));
    if (own === "older service") return true;
    if (own === "found" && root !== undefined) return false;
    return process.platform === "darwin" || (root !== undefined && (await look(name.normalize("NFC"))) === "found");
  };

const REFUSALS = ["PATH_NOT_FOUND", "PATH_INVALID", "PERMISSION_DENIED"] as const;
