/**
 * Detects host paths in tool calls. Tools take paths relative to the volume's root, but an agent that knows the mount
 * point often sends the file's absolute path on its host.
 */
import { FileType, isReason } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { CliError } from "../failure.js";

/** An absolute path, a home directory, a drive of Windows, or a URL. */
const OF_A_HOST = /^(\/|~\/|[a-z]:[\\/]|[a-z]+:\/\/)/i;

/** Advice to append to a "not found" answer if the path looks like a host path. */
export const adviceFor = (typed: unknown): string | undefined =>
  typeof typed === "string" && OF_A_HOST.test(typed)
    ? "Paths are relative to the root of the volume, such as team/notes.md. Leave out what leads to the volume on your host."
    : undefined;

/**
 * Checks the path of a new entry. Throws if `typed` looks like a host path and its parent directory is not in the
 * volume. A write creates missing parents, so `/mnt/shared/a.md` would otherwise create `mnt/shared` inside the volume.
 * `/team/notes.md` is accepted if the volume has `team`.
 */
export async function checkNewPath({ client, signal }: CommandContext, typed: string, path: string): Promise<void> {
  if (typed.endsWith("/")) throw new CliError(`${typed} names a directory. Nothing was changed; add the file's name.`);
  const advice = adviceFor(typed);
  if (!advice) return;
  const parent = path.slice(0, Math.max(0, path.lastIndexOf("/")));
  try {
    if (parent === "" ? typed.startsWith("/") : (await client.stat(parent, { signal })).type === FileType.DIRECTORY)
      return;
  } catch (error) {
    if (!isReason(error, "PATH_NOT_FOUND") && !isReason(error, "PERMISSION_DENIED")) throw error;
  }
  throw new CliError(`${typed} lies in no directory of the volume. Nothing was changed. ${advice}`);
}
