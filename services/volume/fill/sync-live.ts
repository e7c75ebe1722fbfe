/**
 * The synchronous calls that the bulk writer's threads (filler.ts) make on users' files, while replicas serve the
 * volume. No call follows a symlink or crosses a mount (I12).
 */
import fs from "node:fs";
import { baseNameOf, type FilePath, parentOf } from "../../model/paths/path.js";
import { isChangeableSync, verdictKeyOf } from "../dry-run.js";
import {
  hasXattrsSync,
  isNoDumpIn,
  openBeneathSync,
  openFileSync,
  STATX_BYTES,
  statxSync,
  toExtendedStat,
} from "../native.js";
import { projectSync } from "../rename-boundary.js";
import { packInspected, packStat } from "../stat.js";
import { isComplete, statAt } from "../thread/survey.js";
import { inspectSync, releaseSync, statOfSync } from "../thread/sync-calls.js";
import { isUnchanged } from "../unchanged.js";
import type { Direction, Stat } from "../volume.js";
import { call, tryCall } from "./at-calls.js";
import type { PackedProbe, ProbeStep, Removal, Removed } from "./job.js";

const AT_REMOVEDIR = 0x200;

const statx = Buffer.alloc(STATX_BYTES);
const view = new DataView(statx.buffer, statx.byteOffset, STATX_BYTES);

/** Stats `name` in an open directory. Returns undefined if the name does not exist. */
export function statIn(directory: number, name: string): Stat | undefined {
  const found = statxSync(directory, name, statx);
  if (found === "missing") return undefined;
  if (found === "failed" || !isComplete(view, 0)) throw new Error("statx fails, or leaves out fields");
  return statAt(view, 0);
}

const isAsItWas = (stat: Stat, was: Exclude<Removal["was"], "directory">): boolean =>
  stat.type !== "directory" &&
  (stat.inode === was.inode || (stat.sizeBytes === was.sizeBytes && stat.mtimeNs === was.mtimeNs));

/**
 * Access to users' files during one job. The last parent directory stays open. A job's paths are sorted, so each
 * directory is opened and checked about once.
 */
export class SyncLiveTree implements Disposable {
  /**
   * The open parent directory. `verdicts` caches the results of `isChangeable` for its entries. Entries that are alike
   * in owner, mount and flags share one result (see `verdictKeyOf`).
   */
  private held: { readonly path: string; readonly fd: number; readonly verdicts: Map<string, boolean> } | undefined;
  private hasProject: boolean | undefined;

  constructor(
    private readonly root: number,
    private readonly control: number,
  ) {}

  [Symbol.dispose](): void {
    if (this.held) releaseSync(this.held.fd);
    this.held = undefined;
  }

  /** Opens the parent of `path`. The result is valid until a call for another directory. */
  parentOf(path: FilePath): NonNullable<SyncLiveTree["held"]> {
    const parent = parentOf(path) || ".";
    if (this.held?.path === parent) return this.held;
    this[Symbol.dispose]();
    const fd = openBeneathSync(this.root, parent);
    if (fd === undefined) throw new Error("openat2 does not open a directory");
    this.held = { path: parent, fd, verdicts: new Map() };
    return this.held;
  }

  /** Holds a plain file open for `use`. */
  withFile<T>(path: FilePath, use: (fd: number) => T): T {
    const fd = openFileSync(this.parentOf(path).fd, baseNameOf(path), true);
    if (fd === undefined) throw new Error("openat2 does not open a file");
    try {
      if (statOfSync(fd).type !== "file") throw new Error("it is no plain file");
      return use(fd);
    } finally {
      releaseSync(fd);
    }
  }

  probe([path, direction, sizeBytes, ctimeNs]: ProbeStep): PackedProbe {
    const stat = statIn(this.parentOf(path).fd, baseNameOf(path));
    const isNoDump = stat !== undefined && isNoDumpIn(statx);
    const isChangeable = direction !== undefined && this.isChangeable(path, direction, stat);
    const isInDoubt = stat?.type === "file" && stat.sizeBytes === sizeBytes && stat.ctimeNs !== ctimeNs;
    const read = (fd: number) => (hasXattrsSync(fd) ? undefined : inspectSync(fd, sizeBytes));
    const inspected = isInDoubt ? this.withFile(path, read) : undefined;
    const isConsistent = stat && inspected && isUnchanged(stat, inspected.stat);
    return [stat && packStat(stat), isChangeable, isConsistent ? packInspected(inspected)[1] : undefined, isNoDump];
  }

  /**
   * Whether permissions, mounts and quotas allow a rename to or from `path`. Call it right after `statIn` for that
   * path, because it reads further fields from the shared buffer `statx`.
   */
  private isChangeable(path: FilePath, direction: Direction, stat: Stat | undefined): boolean {
    const { control } = this;
    const { fd: directory, verdicts } = this.parentOf(path);
    const verdictKey = verdictKeyOf(direction, stat && toExtendedStat(statx));
    this.hasProject ??= projectSync(`/proc/self/fd/${control}/.`).isInherited;
    const verdict = verdicts.get(verdictKey) ?? isChangeableSync({ path, direction, directory, control });
    // With project quotas the result cannot be cached, since each file may belong to another project.
    if (!this.hasProject) verdicts.set(verdictKey, verdict);
    return verdict;
  }

  remove({ path, through, was }: Removal): Removed | undefined {
    const { fd } = this.parentOf(path);
    const name = baseNameOf(path);
    const stat = statIn(fd, name);
    if (!stat) return "gone";
    if (was === "directory" ? stat.type !== "directory" || !this.isEmpty(path) : !isAsItWas(stat, was))
      return undefined;
    call("renameat", fd, name, this.control, through);
    // Another program may have written the file since the stat. The caller then keeps it (I4).
    if (was !== "directory") {
      const isFound = statxSync(this.control, through, statx) === "found" && isComplete(view, 0);
      if (!isFound || !isAsItWas(statAt(view, 0), was)) return "taken";
    }
    return tryCall("unlinkat", this.control, through, was === "directory" ? AT_REMOVEDIR : 0) < 0 ? "taken" : "gone";
  }

  private isEmpty(path: FilePath): boolean {
    const fd = openBeneathSync(this.root, path);
    if (fd === undefined) return false;
    try {
      return fs.readdirSync(`/proc/self/fd/${fd}`).length === 0;
    } finally {
      releaseSync(fd);
    }
  }
}
