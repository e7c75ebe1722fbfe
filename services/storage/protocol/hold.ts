import { ulid } from "ulid";
import { asHint } from "../../model/async/hint.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { isLive } from "../../volume/network/stale-names.js";
import { type HeldFile, type Name, succeeded, unless, type Volume } from "../../volume/volume.js";
import { hidesOpenFiles } from "./deleted-files.js";
import { NO_LINK } from "./moved-files.js";
import { fencedName } from "./names.js";

/** A live file that an operation holds by a link. */
export interface HeldByLink {
  readonly name: Name;
  readonly operation: OperationId;
}

const heldByLinks = new WeakMap<Volume, Map<FilePath, HeldByLink>>();

/** The latest link of this replica that still holds a file from `path`. */
export const heldByLink = (volume: Volume, path: FilePath): HeldByLink | undefined =>
  heldByLinks.get(volume)?.get(path);

/**
 * Holds the file at `live`, so that a write by another program can still be found and kept after a rename has replaced
 * it. Undefined if there is none, or if the kernel refuses.
 *
 * NFS replaces a file that is open on its mount by two renames (I2), so there the file gets a second name instead. It lies
 * `beside` a name of the operation. Only the operation's own replica can count on its staging directory, and uses it
 * because all writers would wait for each other in `fenced/`.
 */
export async function hold(
  volume: Volume,
  live: Name,
  operation: OperationId,
  beside = fencedName(operation),
): Promise<HeldFile | undefined> {
  if (!(await hidesOpenFiles(volume, operation))) return await volume.hold(live);
  const name = volume.control(`${beside}.${ulid()}`);
  // EEXIST means that a network file system retransmitted a call that had already succeeded.
  const linking = unless(["EEXIST"], volume.link(live, name));
  if (!(await succeeded(linking, [...NO_LINK, "ENOENT", "EXDEV", "ENOSPC", "EDQUOT"]))) return undefined;
  const all = heldByLinks.get(volume) ?? new Map<FilePath, HeldByLink>();
  const path = isLive(live) ? live.path : undefined;
  if (path) heldByLinks.set(volume, all.set(path, { name, operation }));
  return {
    stat: () => volume.stat(name),
    async read(into, position) {
      await using file = await volume.openFollowed(name);
      return await file.read(into, position);
    },
    // The name is removed when the operation's incarnation is closed, at the latest.
    [Symbol.asyncDispose]() {
      if (path && all.get(path)?.name === name) all.delete(path);
      return asHint(volume.unlink(name));
    },
  };
}
