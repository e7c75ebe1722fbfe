/**
 * Decides when a local name that is not in NFC is normalized before it is sent. Normally its bytes are kept. NFC is
 * used on macOS, which treats all normal forms as one name, and for compatibility with versions up to 0.3.0, which
 * wrote and accepted only NFC.
 */
import type { SafefileClient } from "../client.js";
import { problemOfPath } from "../paths/path-problem.js";
import { spelled } from "../paths/spelling.js";
import { isReason } from "../safefile-error.js";

/** Whether the local `name` is sent in NFC. `directory` is its parent, relative to the target. */
export type IsComposed = (directory: string, name: string) => Promise<boolean>;

/** `root` is the volume's tree that the local one updates or succeeds. Undefined if there is none. */
export const composedIn =
  (client: SafefileClient, root: string | undefined, signal: AbortSignal): IsComposed =>
  async (directory, name) => {
    const pathOf = (last: string) => [root, directory, last].filter(Boolean).join("/");
    const look = (last: string) =>
      client.stat(pathOf(last), { signal }).then(
        () => "found",
        (error: unknown) => {
          // Only a service that predates path escapes rejects a valid escaped path.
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
