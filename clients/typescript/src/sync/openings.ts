import { type FileInfo, FileType } from "../gen/safefile/v1/common_pb.js";
import { isReason, SafefileError } from "../safefile-error.js";
import type { TreeStep } from "../tree-steps.js";
import { Chain } from "./chain.js";
import type { LocalTreeOptions, SyncContext } from "./context.js";
import type { IsExcluded } from "./excluded.js";
import { type LeftOut, leftOutOf, relativeOfLeftOut } from "./left-out.js";
import { ancestorsOf, type Change, type Plan, parentOf } from "./plan.js";
import type { SourceTree } from "./source-tree.js";
import type { TargetTree } from "./target-tree.js";
import { batchesOf, transfer } from "./transfer.js";

const OWNER = 0o700;

type Options = Pick<LocalTreeOptions, "labels" | "lockId"> & { readonly isExcluded: IsExcluded };

/** An entry of the volume that the sync leaves as it is, in a directory that the source has, too. */
interface Staying {
  readonly relative: string;
  readonly path: string;
  readonly type: "file" | "directory";
  readonly mode: number;
  readonly uid?: number | undefined;
  /** Why it cannot be narrowed. */
  obstacle?: string | undefined;
}

/**
 * The directories that a sync opens to the group or to others. Entries that stay in them were never in the source, so
 * they must not become readable: each is narrowed, and if that is not possible, its directory stays closed.
 */
export class Openings {
  /** The new mode of each existing directory whose mode changes, by relative path. */
  readonly #modes = new Map<string, number>();
  readonly #opened = new Set<string>();
  /** Why a directory stays closed, by relative path. */
  readonly #held = new Map<string, string>();

  constructor(
    private readonly target: TargetTree,
    private readonly plan: Plan,
  ) {
    for (const { action, path, step } of plan.changes) {
      if (action !== "update" || step.action !== "directory" || step.mode === undefined) continue;
      const relative = target.relativeOf(path);
      this.#modes.set(relative, step.mode);
      if (Chain.OPEN.into(this.#modeBefore(relative), step.mode).isExposed) this.#opened.add(relative);
    }
  }

  /** The plan with the changes that keep the staying entries private. */
  async guarded(context: SyncContext, source: SourceTree, options: Options): Promise<Plan> {
    if (this.#opened.size === 0) return this.plan;
    let exposed = this.#staying(source, options.isExcluded).filter((entry) => this.#isExposed(entry));
    await this.#findForeign(context, exposed);
    // Each further round keeps one more directory closed.
    for (;;) {
      for (const entry of exposed) if (entry.obstacle) this.#holdAbove(entry);
      exposed = exposed.filter((entry) => this.#isExposed(entry));
      const narrowings = exposed.map((entry) => this.#narrowingOf(entry));
      const refused = await refusedAmong(context, narrowings, options);
      if (refused === undefined) return this.#planWith(narrowings);
      exposed[refused]!.obstacle = "may not be changed";
    }
  }

  /**
   * Splits the steps into transactions. The service closes first and opens last within one, so across several, the
   * directories are opened by the last ones. What they lose, they lose in their first place.
   */
  batches(): TreeStep[][] {
    const steps = this.plan.changes.map(({ step }) => step);
    const batches = batchesOf(steps);
    if (batches.length <= 1) return batches;
    const last: TreeStep[] = [];
    const first = steps.flatMap((step): TreeStep[] => {
      const relative = this.target.relativeOf(step.path);
      if (step.action !== "directory" || !this.#opened.has(relative)) return [step];
      last.push(step);
      const before = this.#modeBefore(relative)!;
      const mode = step.mode! & (OWNER | before);
      return mode === before ? [] : [{ ...step, mode }];
    });
    return [...batchesOf(first), ...batchesOf(last.reverse())];
  }

  #staying(source: SourceTree, isExcluded: IsExcluded): Staying[] {
    const { target, plan } = this;
    const deleted = new Set(plan.changes.flatMap(({ action, path }) => (action === "delete" ? path : [])));
    const unlisted = new Set<string>();
    const staying: Staying[] = [];
    for (const entry of target.leftOut) {
      const relative = relativeOfLeftOut(entry, target.root);
      if (entry.unreadable) unlisted.add(relative);
      else if (entry.type !== FileType.SYMLINK)
        staying.push({
          relative,
          path: leftOutOf(entry).path,
          type: "file",
          mode: 0o777,
          obstacle: "has no valid name",
        });
    }
    const obstacleOf = (relative: string, { type, hardLinkId }: FileInfo): string | undefined => {
      if (unlisted.has(relative)) return "cannot be listed";
      if (isExcluded(relative, type === FileType.DIRECTORY)) return "is excluded";
      if (type === FileType.OTHER) return "is a special file";
      return hardLinkId ? "has a second hard link" : undefined;
    };
    for (const [relative, there] of target.entries) {
      const { path, mode, uid } = there;
      if (there.type === FileType.SYMLINK || deleted.has(path)) continue;
      if (source.has(relative) && !unlisted.has(relative)) continue;
      const type = there.type === FileType.DIRECTORY ? "directory" : "file";
      staying.push({ relative, path, type, mode, uid, obstacle: obstacleOf(relative, there) });
    }
    // Deeper entries are as private as the staying directory above them.
    return staying.filter(({ relative }) => relative !== "" && source.has(parentOf(relative)));
  }

  /**
   * Marks the entries of other users. A service without root would replace such a file by its own, and so lock out the
   * owner.
   */
  async #findForeign(context: SyncContext, entries: readonly Staying[]): Promise<void> {
    const open = entries.filter(({ obstacle }) => !obstacle);
    const samples = new Map(open.map(({ uid, path, type }) => [uid, { path, type }]));
    for (const { uid, path, type } of this.target.entries.values())
      if (type === FileType.FILE && samples.get(uid)?.type === "directory") samples.set(uid, { path, type: "file" });
    let user: number | undefined;
    for (const sample of samples.values()) user ??= await serviceUserBy(context, sample);
    for (const entry of open) if (user !== 0 && entry.uid !== user) entry.obstacle = "belongs to another user";
  }

  /** Keeps as few directories closed as it takes, beginning with the nearest. */
  #holdAbove(entry: Staying): void {
    for (const relative of ["", ...ancestorsOf(entry.relative)].reverse()) {
      if (!this.#isExposed(entry)) return;
      if (!this.#opened.delete(relative)) continue;
      this.#modes.set(relative, this.#modes.get(relative)! & (OWNER | this.#modeBefore(relative)!));
      this.#held.set(relative, `more users could read ${entry.path}, which ${entry.obstacle}, and so keeps its mode`);
    }
  }

  #planWith(narrowings: readonly Change[]): Plan {
    const { target, plan } = this;
    const changes = plan.changes.flatMap((change): Change[] => {
      const relative = target.relativeOf(change.path);
      const { step } = change;
      if (step.action !== "directory" || !this.#held.has(relative)) return [change];
      const there = target.entries.get(relative)!;
      const mode = this.#modes.get(relative)!;
      const isSame = mode === there.mode && (step.sticky ?? there.sticky) === there.sticky;
      return isSame ? [] : [{ ...change, step: { ...step, mode } }];
    });
    const keptClosed = [...this.#held].map(
      ([at, reason]): LeftOut => ({ path: target.pathOf(at), type: "directory", reason }),
    );
    return { ...plan, changes: [...narrowings, ...changes], keptClosed };
  }

  /** The step has no etag, so that a growing log does not fail the sync. */
  #narrowingOf(entry: Staying): Change {
    const { path, type } = entry;
    const mode = this.#narrowed(entry);
    const step: TreeStep = type === "file" ? { action: "attributes", path, mode } : { action: "directory", path, mode };
    return { action: "update", path, type, step, narrowedMode: mode };
  }

  #isExposed(entry: Staying): boolean {
    return this.#narrowed(entry) !== entry.mode;
  }

  #narrowed({ relative, mode, type }: Staying): number {
    let chain = Chain.OPEN;
    for (const above of ["", ...ancestorsOf(relative)]) {
      const before = this.#modeBefore(above);
      chain = chain.into(before, this.#modes.get(above) ?? before);
    }
    return chain.narrowed(mode, type);
  }

  /** The service does not report the mode of the volume's root. */
  #modeBefore(relative: string): number | undefined {
    return this.target.pathOf(relative) === "" ? undefined : this.target.entries.get(relative)?.mode;
  }
}

/** The user of the service, which the header of each download names. Undefined if the service may not read the entry. */
async function serviceUserBy({ client, signal }: SyncContext, { path, type }: Pick<Staying, "path" | "type">) {
  try {
    const download = await (type === "file"
      ? client.download(path, { limit: 1, signal })
      : client.exportTree(path, { allowIncomplete: true, skipDigests: true, signal }));
    download.cancel();
    return download.defaultOwnership?.uid;
  } catch (error) {
    if (!isReason(error, "PERMISSION_DENIED")) throw error;
    return undefined;
  }
}

/** The position of a change that a policy or the volume forbids, by a dry run. */
async function refusedAmong(context: SyncContext, changes: readonly Change[], { labels, lockId }: Options) {
  try {
    for (const steps of batchesOf(changes.map(({ step }) => step)))
      await transfer(context, "", steps, { labels, lockId, dryRun: true });
    return undefined;
  } catch (error) {
    const isDenied = error instanceof SafefileError && error.status === "PERMISSION_DENIED";
    const at = isDenied ? changes.findIndex(({ path }) => path === error.metadata.path) : -1;
    if (at < 0) throw error;
    return at;
  }
}
