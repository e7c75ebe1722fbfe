import { yieldIfDue } from "../../model/async/event-loop.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import { type HeadEntry, NEVER_MS } from "../../storage/journal/packed.js";
import type { Reservation } from "../coordination/reservation.js";
import { memberOf } from "../deltas/dependents.js";
import type { HistoryDependencies } from "../dependencies.js";
import { hasTombstoneExpired } from "../manifest/deleted.js";
import type { ListedPack, ListedTable, Manifest } from "../manifest/manifest.js";
import { storedBytesOf } from "../manifest/manifest.js";
import { numberOf } from "../manifest/manifests.js";
import { manifestAt, type PathManifest } from "../manifest/path-manifest.js";
import type { GenerationRange } from "../manifest/snapshot-retention.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import { addTo, type Tallies } from "../retention/plan.js";
import { type ExpiredChange, lifetimesOf, packedPath } from "../retention/retention.js";
import { NewPack, OvertakenError, successorOf } from "../writers/new-pack.js";
import { commitPacks, discard, newTable, rowsOf } from "../writers/new-table.js";
import { copyInto, rebaseDependents } from "./rewrite.js";
import { nameIn } from "./rewrite-draft.js";
import type { RewritePolicy } from "./rewrite-policy.js";
import type { CompactionRun } from "./steps.js";

/** Whether a deleted path may be forgotten, that is, lose its whole history. `head` is the path's newest change. */
export type TombstoneExpiry = (manifest: Manifest, head: HeadEntry) => Promise<boolean> | boolean;

/**
 * Whether any of these changes must be kept for a snapshot, or for a hold (by which a running restore protects the
 * revisions that it reads).
 */
export type Needs = (manifest: PathManifest, changes: readonly GenerationRange[]) => boolean;

/**
 * Forgets deleted paths: removes them from all packs and head tables in one compare-and-swap of the manifest. So a
 * later change of such a path finds either its whole history or none of it (H16). A `Reservation` detects concurrent
 * writers.
 *
 * First, deltas that depend on the paths' revisions are rebased. Then each pack that mentions the paths is rewritten,
 * and a new head table marks them as forgotten. The manifest's `epochFloor`, the lower bound for new fencing tokens, is
 * kept, so a recreated path never reuses a token. Throws OvertakenError and pack errors.
 */
export class Forgetting {
  /** Eligible paths that did not fit into this batch. */
  readonly postponed: FilePath[] = [];
  readonly changes: ExpiredChange[] = [];
  /** The names of the packs that hold the chosen paths. */
  readonly sources = new Set<string>();
  private readonly heads: HeadEntry[] = [];

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly run: CompactionRun,
    private readonly hasExpired: TombstoneExpiry,
    private readonly needs: Needs,
  ) {}

  /**
   * Chooses which of the reserved `paths` to forget. The caller must first check that they have no baton (ownership
   * record), and only then read `manifest`. `avoided` names packs whose rewrite has failed: their paths are kept.
   */
  async choose(manifest: Manifest, paths: readonly FilePath[], avoided: ReadonlySet<string>): Promise<void> {
    const { sources } = this;
    // Limits the total size of the packs rewritten in one batch, unless a single path needs more.
    const { packBytesMax } = this.run.steps;
    const lapsed = await this.lapsedOf(manifest, paths);
    let packBytes = 0;
    for (const path of paths) {
      const found = lapsed.get(path);
      if (!found) continue;
      const { head, ranges, holders, isWhole } = found;
      // Keep a path that may have revisions in a damaged pack. A forgotten path starts again at revision 1, so the
      // numbers would collide if that pack were later restored from a backup.
      if (!isWhole || holders.some(({ name }) => avoided.has(name))) continue;
      const ofPath = await manifestAt(this.dependencies.archive.manifests, manifest, path);
      const changes = lifetimesOf(ofPath, path, ranges);
      if (this.needs(ofPath, changes)) continue;
      const more = holders.filter(({ name }) => !sources.has(name)).reduce((sum, each) => sum + each.sizeBytes, 0);
      if (more > 0 && packBytes > 0 && packBytes + more > packBytesMax) {
        this.postponed.push(path);
        continue;
      }
      packBytes += more;
      for (const { name } of holders) sources.add(name);
      for (const change of changes) this.changes.push(change);
      this.heads.push(head);
    }
  }

  /**
   * Whether forgetting the chosen paths frees enough to justify rewriting their packs, or any of the paths is overdue.
   */
  async isDue(manifest: Manifest, rewritePolicy: RewritePolicy): Promise<boolean> {
    const going: Tallies = new Map();
    for (const change of this.changes) addTo(going, change, 0);
    const packs = manifest.packs.filter(({ name }) => this.sources.has(name));
    if (rewritePolicy.isWorthwhile(packs, ({ name }) => going.get(name))) return true;
    const { manifests } = this.dependencies.archive;
    for (const head of this.heads)
      if (await hasTombstoneExpired(manifests, manifest, head, rewritePolicy.overdueMs)) return true;
    return false;
  }

  private async mayAllGo(now: Manifest): Promise<boolean> {
    const changes = Map.groupBy(this.changes, ({ path }) => path);
    for (const head of this.heads) {
      const ofPath = await manifestAt(this.dependencies.archive.manifests, now, head.path);
      if (!(await this.hasExpired(now, head)) || this.needs(ofPath, changes.get(head.path) ?? [])) return false;
      await yieldIfDue();
    }
    return true;
  }

  /**
   * Returns the head and the packed revisions of each path whose tombstone has expired. The lookups are sorted, by path
   * for the head tables and by path hash for the packs, so that each block is read only once.
   */
  private async lapsedOf(manifest: Manifest, paths: readonly FilePath[]) {
    const { dependencies } = this;
    const { throttle } = this.run;
    const heads: { head: HeadEntry; hash: string }[] = [];
    for (const path of paths.toSorted()) {
      const head = await dependencies.archive.tables.find(manifest, path);
      if (head && (await this.hasExpired(manifest, head))) heads.push({ head, hash: pathHash(path) });
      await throttle.spend(0);
    }
    const lapsed = new Map<FilePath, { head: HeadEntry } & Awaited<ReturnType<typeof packedPath>>>();
    for (const { head } of heads.sort((left, right) => (left.hash < right.hash ? -1 : 1)))
      lapsed.set(head.path, { head, ...(await packedPath(dependencies, manifest, head.path, head, throttle)) });
    return lapsed;
  }

  /**
   * Rewrites the packs without the chosen paths, and commits the result. Returns the number of bytes freed. `sweep`
   * removes the packs that are no longer in the manifest.
   */
  async swap(first: Manifest, reservation: Reservation, sweep: () => Promise<void>): Promise<number> {
    const { dependencies, heads, changes, sources } = this;
    const { volume, archive } = dependencies;
    const { throttle, nowMs } = this.run;
    if (heads.length === 0) return 0;
    const handed = await rebaseDependents(dependencies, first, sources, { expired: changes, throttle, nowMs });
    const { manifest, bytesFreed } = handed;
    // Each rebased pack has added one generation. Any further generation is from another writer, whose packs `choose`
    // has not seen, so start again.
    if (manifest.generation !== first.generation + handed.replaced.size) throw new OvertakenError();
    // Delete the packs that the rebase has replaced before the paths are forgotten. Garbage collection deletes a
    // leftover pack only if its revisions exist elsewhere. Later that would not be so, and it would preserve the pack.
    await sweep();
    const replaced = manifest.packs.filter(({ name }) => sources.has(name));
    const { packs, table } = await this.write(manifest, replaced);
    // Remove the paths from the index before the commit: afterwards a path may have a new revision 1.
    await dependencies.drop(heads).catch(async (error: unknown) => {
      await discard(dependencies, [table, ...packs]);
      throw error;
    });
    const own = new Set(packs.map(({ name }) => name));
    const found = (await volume.list(volume.control(PACKS_DIRECTORY))) ?? [];
    const names = found.map((name) => nameIn(manifest.generation, name));
    // `forgottenPacks` names obsolete packs that garbage collection may delete although the forgotten revisions in them
    // exist nowhere else. These are the rewritten packs, and the uncommitted packs of concurrent writers. The latter
    // are named after the current generation, so this commit makes it impossible to commit them.
    const forgottenPacks = names.filter(
      (name) =>
        sources.has(name) ||
        manifest.forgottenPacks?.includes(name) ||
        (numberOf(name) === manifest.generation && !own.has(name) && !name.endsWith(".heads")),
    );
    await commitPacks(dependencies, [table, ...packs], async (now) => {
      const next = reservation.close(successorOf(now, manifest.generation));
      // Give up if a pin, hold or policy that protects these paths was added meanwhile. Its caller has already been
      // told that the revisions are safe (H4).
      if (!(await this.mayAllGo(now))) throw new OvertakenError();
      return {
        ...next,
        packs: [...next.packs.filter(({ name }) => !sources.has(name)), ...packs],
        heads: next.heads && [...next.heads, table],
        erasures: (next.erasures ?? 0) + 1,
        forgottenPacks,
      };
    });
    await archive.manifests.durable();
    const bytesOf = (all: readonly ListedPack[]): number => all.reduce((sum, pack) => sum + storedBytesOf(pack), 0);
    return bytesFreed + bytesOf(replaced) - bytesOf(packs);
  }

  private async write(manifest: Manifest, sources: ListedPack[]): Promise<{ packs: ListedPack[]; table: ListedTable }> {
    const { dependencies, heads, changes } = this;
    const { throttle, nowMs } = this.run;
    const wanted = { expired: [], forgotten: new Set(heads.map(({ path }) => path)), gathers: false, throttle, nowMs };
    const isGoing = memberOf(changes);
    const packs: ListedPack[] = [];
    try {
      for (const source of sources) {
        await using pack = await NewPack.begin(dependencies, manifest, 9, throttle, nowMs);
        await copyInto(pack, dependencies, manifest, { ...wanted, sources: [source] }, isGoing);
        packs.push(await pack.finish());
      }
      const marks = heads.map((head) => markOf(head, nowMs));
      return { packs, table: await newTable(dependencies, manifest.generation, rowsOf(marks), throttle) };
    } catch (error) {
      await discard(dependencies, packs).catch(() => undefined);
      throw error;
    }
  }
}

/**
 * The head table entry for a forgotten path. It shadows the path's entries in older tables. A merge that includes the
 * oldest table drops both this entry and the shadowed entries.
 */
const markOf = (head: HeadEntry, nowMs: number): HeadEntry => ({
  ...head,
  type: "forgotten",
  dueMs: NEVER_MS,
  timeMs: Math.max(head.timeMs, nowMs),
});
