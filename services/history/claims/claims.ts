/**
 * A large transaction changes whole directory trees at once. It first reserves the trees with a "claim", an entry in
 * the manifest. In a work directory it stages its files and writes a "plan", a paged list of renames. After the commit,
 * "publication" runs that plan, which moves the staged files into the live tree.
 */

import { restoreAdvice } from "../../errors/index.js";
import { Emitter } from "../../model/async/emitter.js";
import { type IncarnationId, type OperationId, partsOf } from "../../model/operation.js";
import { ancestorsOf, type FilePath, isWithin } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { TreeClaims } from "../../storage/protocol/cold-paths.js";
import { DoubtError, FOUND, keepFound, noteFound } from "../../storage/protocol/found.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import { removeTree } from "../../storage/protocol/names.js";
import { remedyOf } from "../../storage/protocol/remedy.js";
import { blankRecord, UnpublishedError } from "../../storage/protocol/unpublished.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import type { Volume } from "../../volume/volume.js";
import type { Manifests } from "../manifest/manifests.js";
import {
  claimAt,
  claimOf,
  isInForce,
  isPackOf,
  type Pages,
  type TreeClaim,
  withClaim,
} from "../manifest/tree-claim.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import type { Archive } from "../store/archive.js";
import { ObstacleError, TreePublication } from "./publication.js";
import { PlanLostError, workDirOf } from "./work-dir.js";

/**
 * The name of a marker in the work directory, created when the file system rejects a step of the publication. It shows
 * other replicas that the transaction is blocked, not just slow.
 */
const OBSTRUCTED = "obstructed";
/**
 * Each attempt to publish runs the whole plan. If the plan has more pages than this, a failed attempt is followed by a
 * backoff of PAUSE_FACTOR times its duration.
 */
const CHEAP_PAGES_MAX = 4;
const PAUSE_FACTOR = 10;
const PAUSE_MS_MAX = 60_000;

const givenUpName = (operation: OperationId): string => `unpublished.${operation}`;

/**
 * Creates and resolves claims: the manifest entries by which large transactions reserve directory trees. Committing and
 * stopping (aborting) are both a compare-and-swap of the manifest, so exactly one succeeds. Resolution is idempotent,
 * and any replica may resolve any claim at any time (I3, I7).
 */
export class Claims implements TreeClaims {
  /**
   * The listener reports the published transaction to the Redis index. If there is no listener, or it throws, the claim
   * stays in the manifest for another replica to report.
   */
  readonly published = new Emitter<[claim: TreeClaim], Promise<void>>();
  /** Emitted if this replica may have set `mode` after another one had finished the publication. */
  readonly lateRights = new Emitter<[path: FilePath, mode: number], Promise<void>>();
  private readonly onUndated = new Map<OperationId, (path: FilePath) => void>();
  private readonly manifests: Manifests;
  private readonly finishing = new Map<OperationId, Promise<void>>();
  /** For each blocked transaction: the error of the last attempt to publish it, and the end of its backoff. */
  private readonly obstacles = new Map<OperationId, { readonly error: UnpublishedError; readonly untilMs: number }>();

  constructor(
    private readonly volume: Volume,
    private readonly archive: Archive,
  ) {
    this.manifests = archive.manifests;
  }

  /**
   * Claims `trees`. If another transaction's claim overlaps them, that transaction is first aborted, published or
   * bypassed (see `resolveFor`). With `yields`, returns false instead of aborting it.
   *
   * The same manifest update cancels `offer`, an optimistic reservation of single paths (coordination/reservation.ts).
   * The reservation's owner may have checked for claims already, and would otherwise go on to change claimed paths.
   */
  async make(operation: OperationId, trees: readonly string[], yields = false): Promise<boolean> {
    const passed = new Set<OperationId>();
    const overlaps = (claim: TreeClaim): boolean =>
      isInForce(claim) &&
      !passed.has(claim.operation) &&
      claim.trees.some((other) => trees.some((own) => isWithin(own, other) || isWithin(other, own)));
    for (;;) {
      let rival: TreeClaim | undefined;
      await this.manifests.update((now) => {
        // The claim exists already if an earlier manifest update succeeded but its reply was lost.
        rival = claimOf(now, operation) ? undefined : now.claims?.find(overlaps);
        if (rival || claimOf(now, operation)) return undefined;
        return withClaim({ ...now, offer: undefined }, operation, { operation, trees, state: "staging" });
      });
      if (!rival) return true;
      if (yields && rival.state === "staging") return false;
      if (!(await this.resolveFor(trees, rival.operation))) passed.add(rival.operation);
    }
  }

  /** Stops the transaction, or publishes it if it has committed. Throws UnpublishedError. */
  async resolve(operation: OperationId): Promise<void> {
    await this.stop(operation);
    await this.finish(operation);
  }

  /** Stops the transaction unless it has committed. The manifest is durable afterwards. */
  async stop(operation: OperationId): Promise<void> {
    await this.manifests.update((now) => {
      const claim = claimOf(now, operation);
      return claim?.state === "staging" ? withClaim(now, operation, { ...claim, state: "stopped" }) : undefined;
    });
  }

  /** Tells of the moved directories that do not get their times, whichever call of this replica publishes them. */
  watchUndated(operation: OperationId, listener: (path: FilePath) => void): Disposable {
    this.onUndated.set(operation, listener);
    return { [Symbol.dispose]: () => this.onUndated.delete(operation) };
  }

  /** Publishes the transaction if it has committed, and ends its claim. Throws UnpublishedError. */
  finish(operation: OperationId, onSteps?: (count: number) => void): Promise<void> {
    let finishing = this.finishing.get(operation);
    if (!finishing) {
      finishing = this.publish(operation, onSteps).finally(() => this.finishing.delete(operation));
      this.finishing.set(operation, finishing);
    }
    return finishing;
  }

  private async publish(operation: OperationId, onSteps?: (count: number) => void): Promise<void> {
    // The commit must be durable before any live file reflects it.
    const claim = claimOf((await this.manifests.durable()).manifest, operation);
    if (claim?.state !== "committed" || !claim.pages) return;
    const { pages } = claim;
    const met = this.obstacles.get(operation);
    const startMs = performance.now();
    if (met && startMs < met.untilMs) throw met.error;
    const onDoubt = (error: DoubtError): void => this.archive.onDamage(error);
    const onLate = (path: FilePath, mode: number) => Promise.all(this.lateRights.emit(path, mode));
    const onUndated = (path: FilePath) => this.onUndated.get(operation)?.(path);
    const run = () =>
      new TreePublication(this.volume, operation, pages, { onDoubt, onLate, onUndated, onSteps })
        .run()
        .catch(async (error: unknown) => {
          throw error instanceof ObstacleError ? await this.unpublished(operation, error) : error;
        });
    try {
      await orFromReserve(run);
    } catch (error) {
      // Another replica has finished the claim and removed the work directory during this attempt.
      if (claimOf((await this.manifests.current()).manifest, operation)?.state !== "committed") return;
      if (error instanceof UnpublishedError) await this.noteObstacle(error, pages, performance.now() - startMs);
      if (!(error instanceof PlanLostError)) throw error;
      await this.giveUp(operation, error);
    }
    await this.end(claim);
  }

  private async unpublished(operation: OperationId, { paths, cause }: ObstacleError): Promise<UnpublishedError> {
    return new UnpublishedError(blankRecord(operation), paths, cause, await remedyOf(this.volume, paths[0], cause));
  }

  private async noteObstacle(error: UnpublishedError, pages: Pages, tookMs: number): Promise<void> {
    const { volume } = this;
    const { operation } = error.record;
    const isCheap = pages.clear + pages.put + pages.gone + pages.times + pages.rights <= CHEAP_PAGES_MAX;
    const untilMs = isCheap ? 0 : performance.now() + Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * tookMs);
    this.obstacles.set(operation, { error, untilMs });
    // A failure to create the marker is ignored. Only other replicas need it: this replica has the error in
    // `obstacles`.
    await volume.makeDirectory(volume.control(`${workDirOf(operation)}/${OBSTRUCTED}`)).catch(() => undefined);
  }

  /** The error of this replica's last attempt to publish the transaction. */
  obstacleOf(operation: OperationId): UnpublishedError | undefined {
    return this.obstacles.get(operation)?.error;
  }

  async retryObstructed(): Promise<UnpublishedError[]> {
    const { volume, obstacles } = this;
    const { manifest } = await this.manifests.current();
    for (const operation of obstacles.keys()) if (!claimOf(manifest, operation)) obstacles.delete(operation);
    const left: UnpublishedError[] = [];
    for (const { operation, state } of manifest.claims ?? []) {
      if (state !== "committed") continue;
      if (!obstacles.has(operation) && !(await volume.stat(volume.control(`${workDirOf(operation)}/${OBSTRUCTED}`))))
        continue;
      await this.finish(operation).catch((error: unknown) => {
        if (!(error instanceof UnpublishedError)) throw error;
        left.push(error);
      });
    }
    return left;
  }

  /**
   * Resolves a transaction whose claim covers `paths`, on behalf of a writer of those paths. Returns false if its
   * publication is blocked but it changes nothing at, above or below `paths`: the claim then stays, and the writer may
   * bypass it. Throws UnpublishedError.
   */
  async resolveFor(paths: readonly string[], operation: OperationId): Promise<boolean> {
    if (this.obstacles.has(operation) && !(await this.concerns(operation, paths))) return false;
    try {
      await this.resolve(operation);
      return true;
    } catch (error) {
      if (!(error instanceof UnpublishedError) || (await this.concerns(operation, paths))) throw error;
      return false;
    }
  }

  /**
   * Whether the transaction changes anything at, above or below `paths`. While its committed claim exists, no other
   * writer can change the paths that it has changed. So it is enough to check which operation made the head (newest
   * revision) of each path.
   */
  private async concerns(operation: OperationId, paths: readonly string[]): Promise<boolean> {
    const { archive } = this;
    if (paths.includes("")) return true;
    for (const path of paths as readonly FilePath[]) {
      for (const each of [path, ...ancestorsOf(path)])
        if ((await archive.headOf(each))?.operation === operation) return true;
      for await (const head of archive.headsIn(path)) if (head.operation === operation) return true;
    }
    return false;
  }

  /**
   * Abandons publication because the plan, which maps staged files to live paths, is lost. The contents are committed
   * revisions, so a restore can finish the work (I18).
   */
  private async giveUp(operation: OperationId, { message }: PlanLostError): Promise<void> {
    // The marker must be durable before the claim is removed: nothing else distinguishes an abandoned transaction from
    // a published one.
    await orFromReserve(() => noteFound(this.volume, givenUpName(operation)));
    const kept = await keepFound(this.volume, workDirOf(operation));
    const rest = kept ? ` What was not published yet is in .safefile/${kept}.` : "";
    const advice = restoreAdvice(operation);
    this.archive.onDamage(
      new DoubtError(
        `The transaction ${operation} has committed, and cannot be published: ${message}.${rest} ${advice}`,
      ),
    );
  }

  /** Whether any replica has ended the claim of a transaction that it could not publish. */
  isGivenUp(operation: OperationId): Promise<boolean> {
    return this.volume.isThere(this.volume.control(`${FOUND}/${givenUpName(operation)}`));
  }

  /** Ends a claim after publication. It stays in the state "published" until the index has been notified. */
  private async end(claim: TreeClaim): Promise<void> {
    const { operation } = claim;
    const isAnnounced = await Promise.all(this.published.emit(claim)).then(
      (reported) => reported.length > 0,
      () => false,
    );
    await this.manifests.update((now) => {
      const state = claimOf(now, operation)?.state;
      if (!state || (state === "published" && !isAnnounced)) return undefined;
      // Advance the manifest's generation, which makes the pending commit of a concurrent capture fail. A capture
      // records live files that differ from their newest revisions. During the publication it may have seen old live
      // files beside new revisions, and mistaken the old files for changes.
      const generation = now.generation + Number(state === "committed");
      return withClaim({ ...now, generation }, operation, isAnnounced ? undefined : { ...claim, state: "published" });
    });
    // A failure is ignored, since the next sweep (garbage collection) removes any leftovers.
    await removeTree(this.volume, workDirOf(operation)).catch(() => undefined);
  }

  /**
   * Removes the files of a transaction that will never commit, and then its claim. The transaction's replica may still
   * be running, and renaming its packs from `draft.*` to their final names. So the drafts are removed in a first pass,
   * and a second pass catches any pack that was renamed meanwhile.
   */
  async discard(operation: OperationId): Promise<void> {
    const { volume } = this;
    // Never remove a pack that the manifest lists, whatever the state of the claim (I19).
    const counting = new Set((await this.manifests.current()).manifest.packs.map(({ name }) => name));
    for (const isDraft of [true, false])
      for (const name of (await volume.list(volume.control(PACKS_DIRECTORY))) ?? [])
        if (isPackOf(operation, name) && !counting.has(name) && name.startsWith("draft.") === isDraft)
          await removeTree(volume, `${PACKS_DIRECTORY}/${name}`);
    await removeTree(volume, workDirOf(operation));
    await volume.syncDirectory(volume.control(PACKS_DIRECTORY));
    await this.manifests.update((now) => (claimOf(now, operation) ? withClaim(now, operation) : undefined));
  }

  /** Whether the transaction has committed. It is stopped if it has not. */
  async hasCommitted(operation: OperationId): Promise<boolean> {
    await this.stop(operation);
    const state = claimOf(this.manifests.known.manifest, operation)?.state;
    return state ? state !== "stopped" : (await this.archive.find(operation)) !== undefined;
  }

  isPublishing(path: FilePath): boolean {
    return claimAt(this.manifests.known.manifest, path)?.state === "committed";
  }

  async publishAt(path: FilePath): Promise<void> {
    const claim = claimAt(this.manifests.known.manifest, path);
    // Skip a transaction that is known to be blocked: the background retries it. Otherwise a listing, which calls this
    // for each path, would rerun the whole plan each time.
    if (claim?.state === "committed" && !this.obstacles.has(claim.operation)) await this.finish(claim.operation);
  }

  async stopAllOf(incarnation: IncarnationId): Promise<void> {
    for (const { operation, state } of (await this.manifests.current()).manifest.claims ?? [])
      if (state === "staging" && partsOf(operation).incarnation === incarnation) await this.stop(operation);
  }

  async endAll(isOver: (operation: OperationId) => Promise<boolean>): Promise<OperationId[]> {
    const failures: unknown[] = [];
    const ended: OperationId[] = [];
    for (const { operation } of (await this.manifests.current()).manifest.claims ?? []) {
      if (!(await isOver(operation))) continue;
      try {
        await this.resolve(operation);
        const claim = claimOf(this.manifests.known.manifest, operation);
        if (claim?.state === "stopped") await this.discard(operation);
        else if (claim?.state === "published") await this.end(claim);
        ended.push(operation);
      } catch (error) {
        failures.push(error); // One obstacle must not hold up the other transactions.
      }
    }
    if (failures.length > 0) throw failures[0];
    return ended;
  }

  /**
   * The transaction's receipt (its summary record in a pack), for updating the Redis index; undefined if it is lost.
   */
  receiptOf({ operation }: TreeClaim): Promise<OperationRecord | undefined> {
    return this.archive.find(operation).catch(ignoreDamage);
  }
}
