/**
 * Decides whether a local file name is converted to Unicode NFC (composed form) before it is sent. Normally its bytes
 * are kept.
 *
 * It is converted on macOS, which treats all normal forms as one name. And it is converted if the volume already has the
 * name in NFC, so that the file does not appear twice.
 */
import type { SafefileClient } from "../client.js";
import { spelled } from "../paths/spelling.js";
import { isReason } from "../safefile-error.js";

/** Whether the local `name` is sent in NFC. `directory` is its parent, relative to the target. */
export type IsComposed = (directory: string, name: string) => Promise<boolean>;

/**
 * `root` is the tree on the volume in which to look for existing names: the target of a sync, or the previous release
 * of a deploy. Undefined if there is none.
 */
export const composedIn =
  (client: SafefileClient, root: string | undefined, signal: AbortSignal): IsComposed =>
  async (directory, name) => {
    const pathOf = (last: string) => [root, directory, last].filter(Boolean).join("/");
    const probe = (last: string) =>
      client.stat(pathOf(last), { signal }).then(
        () => "found",
        (error: unknown) => {
          // Treat a bad path or a denied permission as "missing". The transfer will hit the same error and report it.
          if (REFUSALS.some((reason) => isReason(error, reason))) return "missing";
          throw error;
        },
      );
    const own = await probe(spelled(name));
    if (own === "found" && root !== undefined) return false;
    return process.platform === "darwin" || (root !== undefined && (await probe(name.normalize("NFC"))) === "found");
  };

const REFUSALS = ["PATH_NOT_FOUND", "PATH_INVALID", "PERMISSION_DENIED"] as const;
