/** Finds the volume in which a path of this host lies. A volume is a directory that has `.safefile`. */
import { type BigIntStats, lstatSync, realpathSync } from "node:fs";
import { posix } from "node:path";
import { AdminService, type GetVersionResponse, SafefileError } from "@safefile/client";
import { rawTextOf, spelled } from "#services/model/paths/spelling.js";
import type { CommandContext } from "./command-context.js";
import { onDisk } from "./names.js";
import { msOf } from "./shown.js";

/** A path of this host, as a location in a volume. */
export interface HostLocation {
  /** The volume's root directory on this host, with symbolic links resolved. */
  readonly root: string;
  /**
   * The shortest prefix of the host path that lies in the volume, with symbolic links unresolved. For /mnt/data/a in
   * the volume /mnt/data, it is /mnt/data.
   */
  readonly entrance: string;
  /** The path in the volume. */
  readonly path: string;
  /**
   * The lstat result of the volume's `.safefile`. Its inode identifies the volume. An id stored inside `.safefile`
   * would not do, because only the replicas' user may read there.
   */
  readonly store: BigIntStats;
}

/** lstat. Undefined if the path is missing or inaccessible. */
export function hostEntry(...names: string[]): BigIntStats | undefined {
  try {
    return lstatSync(onDisk(posix.join(...names)), { bigint: true, throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

function realPathOf(path: string): string | undefined {
  try {
    return rawTextOf(realpathSync.native(onDisk(path), "buffer"));
  } catch {
    return undefined;
  }
}

/** The ancestors of a path and the path itself: `/`, `/a` and `/a/b` for `/a/b`. */
const waysTo = (path: string): string[] => (path === "/" ? [path] : [...waysTo(posix.dirname(path)), path]);

/**
 * Returns the volumes that contain an absolute path, innermost first. Symbolic links on the way to a volume are
 * resolved. Links inside the volume are not, because a command such as `rm` must act on the link and not on its target.
 */
export function locationsOf(absolute: string): HostLocation[] {
  const locations: HostLocation[] = [];
  const seen = new Set<string>();
  for (const entrance of waysTo(absolute)) {
    const real = realPathOf(entrance);
    if (real === undefined) break;
    for (const root of waysTo(real).filter((each) => !seen.has(each))) {
      seen.add(root);
      const store = hostEntry(root, ".safefile");
      if (!store?.isDirectory()) continue;
      const inside = posix.relative(root, posix.join(real, absolute.slice(entrance.length)));
      // macOS accepts a name in any Unicode normal form, so convert it to NFC, the form that volume paths use.
      const path = spelled(process.platform === "darwin" ? inside.normalize("NFC") : inside);
      locations.unshift({ root, entrance, path, store });
    }
  }
  return locations;
}

/**
 * Asks the replica about the volume that it serves: which directory of this host that volume is, and whether it has a
 * given path. The answers are cached until the command ends.
 */
export class ServedVolume {
  private reported: Promise<GetVersionResponse> | undefined;
  private readonly known = new Map<string, Promise<boolean>>();

  constructor(private readonly context: CommandContext) {}

  /**
   * Picks the location that lies in the served volume, by the inode of `.safefile`. Returns "unknown" if the replica
   * could not read that inode.
   */
  async among(locations: readonly HostLocation[]): Promise<HostLocation | "unknown" | undefined> {
    const { storeInode, storeCreateTime } = await this.version();
    if (!storeInode) return "unknown";
    return locations.find(({ store: { ino, birthtimeMs, birthtimeNs, ctimeNs } }) => {
      // Two new file systems may assign the same inode number, so birth times are compared, too. That comparison is
      // skipped if the file system has no birth times, in which case Node reports zero or the ctime.
      const hasBirths = storeCreateTime && birthtimeNs > 0n && birthtimeNs !== ctimeNs;
      return BigInt.asUintN(64, ino) === storeInode && (!hasBirths || Number(birthtimeMs) === msOf(storeCreateTime));
    });
  }

  /** Whether anything exists, or once existed, at or below `path`. Only paths that the caller may read count. */
  hasOrHad(path: string): Promise<boolean> {
    if (!this.known.has(path)) this.known.set(path, this.lookFor(path));
    return this.known.get(path)!;
  }

  /** Whether anything exists at or below `path`. Only paths that the caller may read count. */
  async has(path: string): Promise<boolean> {
    const { client, signal } = this.context;
    for (const each of await this.readableAt(path)) if (await answers(client.stat(each, { signal }))) return true;
    return false;
  }

  private async lookFor(path: string): Promise<boolean> {
    const { client, signal } = this.context;
    if ((await this.readableAt(path)).length === 0) return false;
    return (await this.has(path)) || (await answers(client.history.deleted(path, { signal }).next()));
  }

  /**
   * The trees at or below `path` that the caller may read. The user did not ask for a lookup, so it must not appear as a
   * denied call in the audit trail.
   */
  private async readableAt(path: string): Promise<string[]> {
    const { readablePaths } = await this.version();
    if (readablePaths.some((tree) => tree === "" || `${path}/`.startsWith(`${tree}/`))) return [path];
    return readablePaths.filter((tree) => tree.startsWith(`${path}/`));
  }

  private version(): Promise<GetVersionResponse> {
    const { client, signal } = this.context;
    this.reported ??= client.call(AdminService.method.getVersion, {}, { signal });
    return this.reported;
  }
}

/**
 * The errors that `hasOrHad` treats as "no". INDEX_UNAVAILABLE means that the replica cannot list deleted paths at
 * present. Failing on it would block writes, which work without the index. A wrong "no" could make a restore of a
 * deleted tree pick the wrong path, but that restore needs the index too, and so fails anyway.
 */
const NO = ["PATH_NOT_FOUND", "PATH_INVALID", "PERMISSION_DENIED", "INDEX_UNAVAILABLE"];

const answers = (call: Promise<unknown>): Promise<boolean> =>
  call.then(Boolean, (error: unknown) => {
    if (error instanceof SafefileError && NO.some((each) => each === error.reason || each === error.status))
      return false;
    throw error;
  });
