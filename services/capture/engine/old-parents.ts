import { headKeyOf } from "../../history/heads/entry.js";
import { eachOf } from "../../model/async/each.js";
import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import { isOnDuty } from "../../scheduler/duty.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import type { HeadComparison } from "./comparison.js";
import type { CaptureDependencies } from "./dependencies.js";
import type { Item } from "./item.js";
import { knownOf } from "./pairing.js";
import { CaptureRun } from "./run.js";
import type { WatchNotifier } from "./watch-notifier.js";

/** A step ends after this many paths or directories, so that a restart loses little. */
const PATHS_MAX = 100_000;
const DIRECTORIES_MAX = 2_000;
const PARALLEL = 16;

/**
 * Records of formats 1 to 3 lack the rights of their parents, and are never rewritten. So after a migration, the
 * directories above all paths with revisions are captured once, in steps, while the replicas serve. No file is read,
 * and nothing is recorded as deleted.
 */
export class OldParents {
  constructor(
    private readonly dependencies: CaptureDependencies,
    private readonly comparison: HeadComparison,
    private readonly notifier: WatchNotifier,
  ) {}

  /** Takes one step, if this replica is on duty. True if more remain. */
  async step(signal: AbortSignal): Promise<boolean> {
    const { dependencies, comparison, notifier } = this;
    const { manifests } = dependencies.archive;
    if (manifests.known.manifest.oldParentsAfter === undefined) return false;
    if (!dependencies.incarnation.hasEntered || !(await isOnDuty(dependencies))) return false;
    const { oldParentsAfter: after } = (await manifests.current()).manifest;
    if (after === undefined) return false;
    const { directories, last } = await this.directoriesAfter(after, signal);
    const items = await this.itemsOf(directories);
    if (items.length > 0) {
      await dependencies.batons.cold.waiting();
      const request = { tree: "" as const, found: { items, unchanged: 0 }, hasContents: false, filter, signal };
      await new CaptureRun(dependencies, comparison, request, notifier, () => 1).run();
    }
    await manifests.update((now) => (now.oldParentsAfter === after ? { ...now, oldParentsAfter: last } : undefined));
    return last !== undefined;
  }

  /** The directories above the next paths. `last` is the key of the last such path; undefined if none follows. */
  private async directoriesAfter(after: string, signal: AbortSignal) {
    const directories = new Set<FilePath>();
    let count = 0;
    for await (const { key, path } of knownOf(this.dependencies, "", after)) {
      signal.throwIfAborted();
      for (const above of ancestorsOf(path)) if (directories.size === directories.add(above).size) break;
      if (++count === PATHS_MAX || directories.size >= DIRECTORIES_MAX) return { directories, last: key };
    }
    return { directories, last: undefined };
  }

  /**
   * Leaves out the directories that have come from a capture, which has their rights, and those whose path once held a
   * file. With one more revision, a retention policy could remove that file.
   */
  private async itemsOf(directories: ReadonlySet<FilePath>): Promise<Item[]> {
    const items: Item[] = [];
    const add = async (path: FilePath): Promise<void> => {
      const head = await this.dependencies.revisions.head(path);
      if (head?.change.captured && head.change.directoryRights) return;
      for await (const { content } of this.dependencies.revisions.back(path, head)) if (content) return;
      items.push({ key: headKeyOf(path), path, walked: undefined, head: undefined, isHot: true, verdict: "open" });
    };
    // One damaged record must not hold up all later directories.
    await eachOf(directories, PARALLEL, (path) => add(path).catch(ignoreDamage));
    return items.sort((left, right) => (left.key < right.key ? -1 : 1));
  }
}

/** Lets only new rights of a directory become a revision. What has replaced a file is for a capture and its alarm. */
function filter(item: Item): void {
  const { probed, head, isMinor, verdict } = item;
  if (verdict === "open") return;
  const isDirectory = probed?.is === "entry" && probed.stat.type === "directory";
  if (verdict !== "differs" || isMinor || !isDirectory || head?.type === "file" || head?.type === "link")
    item.verdict = "same";
}
