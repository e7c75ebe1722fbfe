import { drawFor } from "../../access/call-memory.js";
import { OWN_WORK } from "../../access/shares.js";
import { ArgumentInvalidError, PathNotFoundError, SafeOperationError } from "../../errors/index.js";
import type { Drawn } from "../../memory/budget.js";
import { byText } from "../../model/event-loop.js";
import { keyOf, type RevisionId } from "../../model/loan.js";
import { type FilePath, isWithin, type PathHash, pathHash } from "../../model/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import { isHistoryName, shownName } from "../../volume/history-root.js";
import { unlessFull } from "../../volume/spending.js";
import { unless } from "../../volume/volume.js";
import type { Lapse } from "../compaction/forgetting.js";
import type { Maintenance } from "../compaction/maintenance.js";
import { hotAmong } from "../coordination/offer.js";
import type { HistoryDependencies } from "../dependencies.js";
import { holdersOf } from "../loans/borrowers.js";
import { needOf } from "../manifest/deleted.js";
import type { Manifest } from "../manifest/manifest.js";
import { WHOLE_BYTES_MAX } from "../packs/chunker.js";
import { Removals } from "../retention/removals.js";
import { copiesOf } from "./copies.js";
import { type LaterHolders, laterHoldersOf } from "./later-holders.js";
import { asUncaptured, needsBelow } from "./live-paths.js";
import { headsOf, type Named, type PurgeTarget, type Selection, select } from "./selection.js";
import { keptForPeople, leftoversOf, suspectsOf, transfersOf } from "./traces.js";

/** Enough to show where a moved tree came from. */
const FORMER_PATHS_MAX = 10;

export interface Remaining {
  readonly path: FilePath;
  readonly revision: number;
  readonly reason: NonNullable<Named["reason"]> | "IN_USE" | "SAME_CONTENT" | "SHARED_BYTES";
  /** For a named revision: the snapshots that have it. */
  readonly snapshots: readonly string[];
}

export interface Purged {
  readonly removed: Removals;
  /** By path and revision. */
  readonly remaining: readonly Remaining[];
  /** Names below `.safefile/` that may still hold the content. */
  readonly unreached: readonly string[];
  readonly warnings: readonly string[];
  /** Earlier names of the files that still have revisions. */
  readonly formerPaths: readonly FilePath[];
}

export interface PurgeSteps {
  /** Passes a new barrier: all that any replica has begun is packed, and its segments and objects are gone. */
  settle(): Promise<void>;
  /** Makes these paths cold. True if that has passed a new barrier. */
  retire(hashes: readonly PathHash[]): Promise<boolean>;
}

/** Removes revisions from every file of the store (docs/internals/forgetting.md). It may break off anywhere. */
export class Purge {
  /** Set by `survey`. */
  private later: LaterHolders = { found: [], unsearched: 0 };

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly run: Maintenance,
    private readonly steps: PurgeSteps,
    private readonly target: PurgeTarget,
  ) {}

  async plan(): Promise<Purged> {
    await this.assertPublished();
    await this.steps.settle();
    using drawn = drawFor(OWN_WORK, "purges");
    const { selection, sharers } = await this.survey(await this.heads(), drawn);
    const removed = new Removals();
    for (const each of goingOf(selection)) removed.add(each, each.isLast);
    const going = new Set(goingOf(selection).map(keyOf));
    return await this.report(selection, removed, sharers, (id) => going.has(keyOf(id)), []);
  }

  async carryOut(): Promise<Purged> {
    await this.assertPublished();
    try {
      return await this.remove();
    } catch (error) {
      throw this.run.removed.revisions > 0 ? unfinished(error) : error;
    }
  }

  /** A path whose last change is not published still shows what the purge is to remove. */
  private async assertPublished(): Promise<void> {
    for (const error of await this.dependencies.waiting.retryAll())
      if (error.paths.some((path) => isWithin(path, this.target.path))) throw toClientError(error);
  }

  private async remove(): Promise<Purged> {
    const { dependencies, run, steps } = this;
    await steps.settle();
    const heads = await this.heads();
    const { path: top, revision, keepsLive } = this.target;
    const deleted = revision === 0 ? heads.filter(({ type }) => keepsLive || type === "nothing") : [];
    const hot = await hotAmong(
      dependencies.volume,
      deleted.map(({ path }) => path),
    );
    // This barrier begins after those heads have committed, so that no journal builds on a revision before them (H11).
    if (!(await steps.retire([...hot].map(pathHash)))) await steps.settle();
    using drawn = drawFor(OWN_WORK, "purges");
    const { selection, sharers } = await this.survey(heads, drawn);
    // A snapshot that excludes a path lets it go only as a whole.
    const whole = new Set(keepsLive ? selection.deleted.map(({ path }) => path) : []);
    const parts = heads.filter(({ path }) => !whole.has(path));
    await run.erasing.remove(async (manifest) =>
      goingOf(await this.select(manifest, parts)).filter(({ isLast }) => !isLast),
    );
    const forget = async (): Promise<void> => {
      const needs = keepsLive ? await needsBelow(await run.manifest(), top) : undefined;
      await run.erasing.forget(selection.deleted, lapseAt(selection.deleted), needs);
    };
    await (whole.size > 0 ? asUncaptured(dependencies, top, forget) : forget());
    await run.withRetries(() => run.tendTables(true));
    const { generation } = await run.manifest();
    const suspects = await suspectsOf(dependencies, goingOf(selection));
    // Each replica empties its caches when it reads the manifest. A copy that was made meanwhile gets into a pack.
    await steps.settle();
    const { named, isDoubtful } = await run.steadily((now) => this.select(now, heads));
    const left = new Set(named.map(keyOf));
    const gone = selection.named.filter((each) => !left.has(keyOf(each)));
    const look = async () => await leftoversOf(dependencies, await run.manifest(), generation, gone, suspects);
    let leftovers = await look();
    // Another replica may just have replaced a pack, and not removed it yet.
    if (leftovers.length > 0) leftovers = await run.removeSources().catch(unlessFull).then(look);
    const goneKeys = new Set(gone.map(keyOf));
    const after = { ...selection, isDoubtful, named: [...gone, ...named.map(asLeft)] };
    const sharing = sharers.filter((id) => !goneKeys.has(keyOf(id)));
    return await this.report(after, run.removed, sharing, () => false, leftovers);
  }

  private async heads(): Promise<HeadEntry[]> {
    const heads = await headsOf(this.dependencies, this.target);
    if (heads.length > 0 || !this.dependencies.batons.cold.isOn) return heads;
    const { path } = this.target;
    // Retention or another purge may have forgotten the path since the call began.
    if (!(await unless(["ENOENT", "ENOTDIR"], this.dependencies.volume.peek(path))))
      throw new PathNotFoundError({ path }, "it has no revisions either, so there is nothing to purge.");
    throw new ArgumentInvalidError({
      field: "path",
      problem: "has no revisions, and a purge changes no live file",
      lacks: "revisions",
    });
  }

  /** The sharers have to be found before the rewrite, which hands the bytes over to them. */
  private survey(heads: readonly HeadEntry[], drawn: Drawn): Promise<{ selection: Selection; sharers: RevisionId[] }> {
    const { packs } = this.dependencies.archive;
    return this.run.steadily(async (manifest) => {
      const selection = await this.select(manifest, heads, drawn);
      // A purge of all revisions names each one that stays.
      const [only] = this.target.revision > 0 ? selection.named : [];
      if (only?.digest) {
        const all = await select(
          this.dependencies,
          manifest,
          { ...this.target, revision: 0 },
          heads,
          this.run.throttle,
          drawn.resize,
        );
        this.later = await laterHoldersOf(this.dependencies, only, all.named);
      }
      let hasLoans = false;
      for (const pack of manifest.packs) hasLoans ||= pack.hasLoans ?? (await packs.hasLoans(pack).catch(() => true));
      // Without a loan, a small content is shared only as a whole, and its digest finds that.
      const shared = goingOf(selection).filter(
        ({ digest, sizeBytes }) => digest && (hasLoans || sizeBytes > WHOLE_BYTES_MAX),
      );
      return { selection, sharers: await holdersOf(packs, manifest, shared) };
    });
  }

  private async report(
    selection: Omit<Selection, "named"> & { readonly named: readonly Judged[] },
    removed: Removals,
    sharers: readonly RevisionId[],
    isGoing: (id: RevisionId) => boolean,
    leftovers: readonly string[],
  ): Promise<Purged> {
    const { dependencies } = this;
    const { named, hasGaps } = selection;
    const copies = await copiesOf(dependencies.archive, named, this.later.found);
    const isDoubtful = selection.isDoubtful || copies.isDoubtful;
    const remaining = new Map<string, Remaining>();
    const note = (id: RevisionId, reason: Remaining["reason"], snapshots: readonly string[] = []): void => {
      if (!remaining.has(keyOf(id)) && !isGoing(id))
        remaining.set(keyOf(id), { path: id.path, revision: id.revision, reason, snapshots });
    };
    for (const each of named) if (each.reason) note(each, each.reason, each.snapshots);
    for (const id of copies.same) note(id, "SAME_CONTENT");
    for (const id of [...sharers, ...copies.derived]) note(id, "SHARED_BYTES");
    const kept = await keptForPeople(dependencies, await this.run.manifest());
    const warnings = await transfersOf(dependencies);
    if (this.target.keepsLive)
      warnings.push("The live files stay, unprotected. Exclude them, or the next capture stores them again.");
    // A client repeats a purge that broke off without telling its caller.
    if (hasGaps)
      warnings.push("Retention or another purge has removed some revisions before. Their copies were not looked for.");
    const { unsearched } = this.later;
    if (unsearched > 0)
      warnings.push(`Check the later revisions: ${unsearched} were too large or too damaged to be searched.`);
    if (isDoubtful) warnings.push("A damaged pack may have more revisions. Run `safefile verify`, then purge again.");
    if (!dependencies.batons.cold.isOn)
      warnings.push("A purge gives this volume format 3. This list lacks the latest changes of other replicas.");
    return {
      removed,
      remaining: [...remaining.values()].sort(
        (left, right) => byText(left.path, right.path) || left.revision - right.revision,
      ),
      unreached: [...new Set([...kept, ...leftovers, ...(isDoubtful || unsearched > 0 ? ["history/packs"] : [])])].map(
        (name) =>
          this.dependencies.volume.roots && isHistoryName(name) ? shownName(this.dependencies.volume, name) : name,
      ),
      warnings,
      formerPaths: await this.formerPathsOf(named),
    };
  }

  private async formerPathsOf(named: readonly Judged[]): Promise<FilePath[]> {
    const own = new Set(named.map(({ path }) => path));
    const paths: FilePath[] = [];
    for (const path of new Set(named.flatMap(({ formerPath }) => formerPath ?? [])))
      if (paths.length < FORMER_PATHS_MAX && !own.has(path) && (await this.dependencies.archive.headOf(path)))
        paths.push(path);
    return paths;
  }

  private select(manifest: Manifest, heads: readonly HeadEntry[], drawn?: Drawn): Promise<Selection> {
    return select(this.dependencies, manifest, this.target, heads, this.run.throttle, drawn?.resize);
  }
}

/** The errors of the volume say that nothing was changed, which is no longer true. */
function unfinished(cause: unknown): unknown {
  const error = toClientError(cause);
  if (!(error instanceof SafeOperationError)) return cause;
  const why = error.message.replace("Nothing was changed;", "To go on,");
  return Object.assign(error, { message: `The purge has removed some revisions, and is not finished. ${why}` });
}

type Judged = Omit<Named, "reason"> & { readonly reason: Remaining["reason"] | undefined };

const goingOf = ({ named }: Selection): Named[] => named.filter(({ reason }) => !reason);

/** A revision that should have gone is still there: its path was not cold, or a pin has come and gone. */
const asLeft = (each: Named): Judged => ({ ...each, reason: each.reason ?? "IN_USE" });

/** Lets exactly these deletions go. A path that has changed since has revisions which the purge has not named. */
function lapseAt(heads: readonly HeadEntry[]): Lapse {
  const operations = new Map(heads.map(({ path, operation }) => [path, operation]));
  return (manifest) => {
    const isNeeded = needOf(manifest);
    return (head) => operations.get(head.path) === head.operation && !isNeeded(head);
  };
}
