/**
 * Commits a large transaction. The transaction has written its revisions into packs, and a head table that maps each
 * path to its newest revision. These files are drafts until the manifest, the volume's list of history files, names
 * them. The transaction's claim is the manifest entry that reserves its trees.
 */
import { DeltaBaseRemovedError, LockFencedError } from "../errors/index.js";
import { freesAny, withDue } from "../history/manifest/due.js";
import type { ListedPack, ListedTable, Manifest } from "../history/manifest/manifest.js";
import { claimOf, type Pages, withClaim } from "../history/manifest/tree-claim.js";
import { PACKS_DIRECTORY } from "../history/packs/pack.js";
import { stampedName } from "../history/packs/stamp.js";
import { carriedPolicies, hasPolicyBelowRoot, liesIn } from "../history/retention/carried-policies.js";
import { Layouts } from "../history/store/layouts.js";
import type { RevisionId } from "../model/delta.js";
import type { TreeIntent } from "../model/large-change.js";
import { movesIn } from "../model/move.js";
import type { OperationId } from "../model/operation.js";
import type { FilePath } from "../model/paths/path.js";
import { succeeded } from "../volume/volume.js";
import type { TreeDependencies } from "./dependencies.js";

/** A prepared transaction: all its files are durable, and only the commit remains. */
export interface Ready {
  readonly operation: OperationId;
  /** The manifest from which the transaction read the heads of its paths. */
  readonly first: Manifest;
  readonly packs: readonly ListedPack[];
  readonly table: ListedTable | undefined;
  readonly pages: Pages;
  readonly timeMs: number;
  readonly deltaBases: readonly RevisionId[];
  readonly intents: readonly TreeIntent[];
  /**
   * Whether the caller is an administrator. A moved tree takes its retention policy along, and only an administrator
   * may weaken the retention at the target that way.
   */
  readonly isByAdministrator: boolean;
}

/**
 * The commit point of a large transaction: one compare-and-swap of the manifest adds its packs and head table, provided
 * that no other writer has stopped its claim (I3).
 */
export class LargeCommit {
  /** Whether the compare-and-swap was attempted. From then on, only the manifest shows whether it has committed. */
  isOffered = false;
  private linked: string[] = [];

  constructor(
    private readonly dependencies: TreeDependencies,
    private readonly ready: Ready,
  ) {}

  async run(): Promise<void> {
    const { operation, pages, first, intents } = this.ready;
    const { manifests } = this.dependencies.archive;
    const moves = hasPolicyBelowRoot(manifests.known.manifest.policies) ? movesIn(intents) : undefined;
    const unused = await this.unusedOf(this.ready.isByAdministrator ? (moves ?? []) : []);
    const commit = async (now: Manifest): Promise<Manifest | undefined> => {
      const claim = claimOf(now, operation);
      // Already committed: an earlier compare-and-swap succeeded, but its reply was lost.
      if (claim?.pages) return undefined;
      if (claim?.state !== "staging")
        throw new LockFencedError({ path: intents[0]?.path ?? "", operationId: operation });
      await this.checkDeltaBases(now);
      const { packs, heads } = await this.link(now.generation);
      const policies = hasPolicyBelowRoot(now.policies)
        ? carriedPolicies(now.policies, moves ?? movesIn(intents), (target) => unused.has(target))
        : now.policies;
      const next: Manifest = {
        ...now,
        generation: now.generation + 1,
        packs: [...now.packs, ...packs],
        heads: now.heads && [...now.heads, ...heads],
        policies,
      };
      this.isOffered = true;
      // The head table says when retention must next check each path, computed from the manifest `first`. If policies,
      // pins or snapshots have changed since, those times may be too late, so have retention check the whole trees.
      const due = freesAny(first, now) ? claim.trees : [];
      return withDue(withClaim(next, operation, { ...claim, state: "committed", pages }), due);
    };
    await manifests.update(commit);
  }

  /**
   * Unlinks the draft names of the packs and the head table. Leftovers are removed by the cleanup after this process
   * has ended.
   */
  async removeDrafts(): Promise<void> {
    const { packs, table } = this.ready;
    for (const { name } of table ? [...packs, table] : packs) await this.unlink(name).catch(() => undefined);
  }

  /**
   * The move targets that have no history yet. Such a target may get the source's retention policy even if that keeps
   * less, since no existing revisions are affected. Moves whose source has no policy are skipped.
   */
  private async unusedOf(moves: ReturnType<typeof movesIn>): Promise<Set<string>> {
    const { archive, managedIn } = this.dependencies;
    const { policies } = archive.manifests.known.manifest;
    const unused = new Set<string>();
    for (const { source, target } of moves) {
      if (!policies.some((policy) => liesIn(policy, source))) continue;
      unused.add(target);
      for await (const _ of managedIn(target as FilePath)) if (unused.delete(target)) break;
    }
    return unused;
  }

  /**
   * Throws if a revision that the transaction uses as a delta base is gone. Retention cannot see the transaction's
   * deltas before the commit, so it may have removed a base meanwhile. After the commit, retention sees the deltas and
   * preserves the bytes that they need (H15).
   */
  private async checkDeltaBases(now: Manifest): Promise<void> {
    const { first, deltaBases } = this.ready;
    if (deltaBases.length === 0 || first.generation === now.generation) return;
    const before = new Set(first.packs.map(({ name }) => name));
    if (first.erasures === now.erasures && now.packs.every(({ name, hasGaps }) => !hasGaps || before.has(name))) return;
    const layouts = new Layouts(this.dependencies.archive.packs, now);
    for (const deltaBase of deltaBases)
      if (!(await layouts.find(deltaBase))) throw new DeltaBaseRemovedError(deltaBase);
  }

  /**
   * Hard-links the drafts under their final names. Those begin with `generation`, the version of the manifest that the
   * commit will replace. If the commit is retried on a newer generation, the earlier links are removed.
   */
  private async link(generation: number): Promise<{ packs: ListedPack[]; heads: ListedTable[] }> {
    const { volume, archive } = this.dependencies;
    const { packs, table, timeMs } = this.ready;
    // The final names contain the manifest's generation, so make that manifest durable first. Otherwise a power cut
    // could leave a pack that is newer than the manifest, which would be reported as a lost manifest.
    await archive.manifests.durable();
    const files = [
      ...packs.map((draft) => [draft.name, stampedName(draft.name, generation, timeMs)] as const),
      ...(table ? [[table.name, table.name.replace(/^[^.]+/, String(generation))] as const] : []),
    ];
    const names = files.map(([, name]) => name);
    for (const name of this.linked) if (!names.includes(name)) await this.unlink(name);
    this.linked = names;
    const inPacks = (name: string) => volume.control(`${PACKS_DIRECTORY}/${name}`);
    for (const [draft, name] of files) await succeeded(volume.link(inPacks(draft), inPacks(name)), ["EEXIST"]);
    await volume.syncDirectory(volume.control(PACKS_DIRECTORY));
    return {
      packs: packs.map((pack, at) => ({
        ...pack,
        name: names[at]!,
        writtenMs: timeMs,
        ...(pack.requestMs > 0 && { requestMs: timeMs, largeMs: timeMs }),
        ...(pack.times && { times: { earliestMs: timeMs, latestMs: timeMs } }),
      })),
      heads: table ? [{ ...table, name: names.at(-1)! }] : [],
    };
  }

  private async unlink(name: string): Promise<void> {
    const { volume } = this.dependencies;
    await succeeded(volume.unlink(volume.control(`${PACKS_DIRECTORY}/${name}`)), ["ENOENT"]);
  }
}
