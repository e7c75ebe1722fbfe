/**
 * Large transactions change whole trees atomically. Ordinary changes go through the write pipeline, and take a baton
 * (ownership record) for each path. A large transaction instead reserves its trees by a claim, an entry in the volume's
 * manifest. After its commit it is published, which renames its files into the user-visible tree.
 */
import { permitOf } from "../admission/shares.js";
import { IndexUnavailableError, NotPublishedError, RequestIdReusedError } from "../errors/index.js";
import { isClosed } from "../history/coordination/members.js";
import { hotAmong } from "../history/coordination/reservation.js";
import { claimOf, type TreeClaim } from "../history/manifest/tree-claim.js";
import { endedUnder } from "../locks/client-locks/ended.js";
import { leasePassingLocks, type PassingLease } from "../locks/client-locks/passing-lease.js";
import { pathTarget, subtreeTarget } from "../locks/leases/target.js";
import type { TreeLease } from "../locks/leases/tree-lease.js";
import { eachOf } from "../model/async/each.js";
import { forEachInSlices, inSlices } from "../model/async/event-loop.js";
import { SingleFlight } from "../model/async/serial.js";
import { waitFor } from "../model/async/waiting.js";
import { sameBytes } from "../model/content.js";
import { type LargeChange, type Load, NAMED_CHANGES_MAX, type TreeIntent } from "../model/large-change.js";
import { type OperationId, partsOf } from "../model/operation.js";
import type { Operation } from "../model/operation-request.js";
import { isSameRequest, ownedId, type RequestName } from "../model/owned-id.js";
import type { FilePath } from "../model/paths/path.js";
import type { Receipt, StageTiming } from "../model/receipt.js";
import type { OperationRecord } from "../model/record.js";
import { Warnings } from "../model/warnings.js";
import { annotateStage } from "../monitoring/telemetry/stage-span.js";
import { acrossMove } from "../redis/moves.js";
import { toClientError } from "../storage/protocol/client-error.js";
import { copiedForOldName, undated, warnOfCopies } from "../storage/protocol/moved-files.js";
import { UnpublishedError } from "../storage/protocol/unpublished.js";
import { type Finished, observedStages, type Stage } from "../write/pipeline/pipeline.js";
import { notPublished } from "../write/pipeline/published.js";
import { Bases } from "./bases.js";
import { PATHS_PARALLEL } from "./batch-writer.js";
import { cool } from "./cooling.js";
import { treesOf } from "./cover.js";
import type { TreeDependencies } from "./dependencies.js";
import { expand } from "./expansion.js";
import type { TreeIntents } from "./intents.js";
import { LargeAttempt } from "./large-attempt.js";
import { Loads } from "./loads.js";
import { ContentSources } from "./sources.js";
import { Staging } from "./staging.js";
import { TreeSurvey } from "./survey.js";
import { TargetDirectories } from "./target-directories.js";
import { hasUnpackedBase, namedBasesOf } from "./unpacked-bases.js";

/**
 * The number of head tables (indexes of each path's newest revision) above which a transaction first waits for a
 * compaction. Each transaction adds a table, and a lookup may have to search them all.
 */
const TABLES_MAX = 32;
const RULES_PARALLEL = 4;

/** Runs transactions of up to 250,000 paths (docs/internals/large-transactions.md). */
export class LargeTransactions {
  readonly loads = new Loads();
  private readonly running = new Set<OperationId>();
  private readonly unpublished = new Set<OperationId>();
  private readonly merging = new SingleFlight();

  constructor(private readonly dependencies: TreeDependencies) {
    dependencies.claims.published.subscribe((claim) => this.announce(claim));
  }

  get size(): number {
    return this.running.size;
  }

  /**
   * Whether none of these paths has a baton. A transaction on such paths starts quickly. Otherwise it must first remove
   * the batons, which means waiting for all replicas and for a compaction.
   */
  async areCold(paths: readonly FilePath[]): Promise<boolean> {
    return (await hotAmong(this.dependencies.volume, paths)).size === 0;
  }

  /**
   * Runs the compaction that a transaction with these delta `bases` needs first, if any. Returns false if that takes
   * longer than `msMax`, as it may behind a prune. The compaction then goes on.
   */
  async compactFor(bases: Iterable<FilePath>, signal: AbortSignal, msMax = Infinity): Promise<boolean> {
    const { history, archive } = this.dependencies;
    const hasManyTables = (archive.manifests.known.manifest.heads?.length ?? 0) > TABLES_MAX;
    if (!hasManyTables && !(await hasUnpackedBase(this.dependencies, bases, signal))) return true;
    const warn = (error: unknown) => this.dependencies.warn("compaction failed; it is tried again", error);
    const merged = this.merging.run(() => history.compact({ isQuick: true }).catch(warn));
    const isDone = await waitFor(merged, msMax, signal);
    signal.throwIfAborted();
    return isDone;
  }

  /** Runs one attempt. With `isForced`, it replaces files that other programs change meanwhile. */
  async run(operation: Operation, change: LargeChange, isForced: boolean): Promise<Finished> {
    const timings: StageTiming[] = [];
    this.running.add(operation.id);
    try {
      const run = () => this.runStages(operation, change, this.stagesOf(operation, change, timings), isForced);
      return { receipt: await this.dependencies.scheduler.run("large transaction", undefined, run), timings };
    } finally {
      this.running.delete(operation.id);
    }
  }

  /** The order of the stages, from validation to publication. */
  private async runStages(
    operation: Operation,
    change: LargeChange,
    stage: Stage,
    isForced: boolean,
  ): Promise<Receipt> {
    const { volume } = this.dependencies;
    const replayed = await stage("validate", () => this.validate(operation, change));
    if (replayed) return replayed;
    using own = change.load ? undefined : this.loads.begin(permitOf(operation));
    for (const list of own ? [change.intents, change.wholes ?? [], change.checks ?? []] : [])
      await forEachInSlices<{ readonly path: string }>(list, ({ path }) => own?.add(path));
    const load = (change.load ?? own) as Load;
    using unlisted = load.mark();
    let warnings = new Warnings();
    const list = async () => {
      unlisted[Symbol.dispose]();
      warnings = new Warnings();
      const intents = await expand(volume, change, load, warnings, operation.signal);
      annotateStage({ "safefile.paths": intents.all.length });
      return intents;
    };
    if (operation.validateOnly)
      return { ...(await stage("backup", async () => this.tryOut(operation, change, await list()))), warnings };
    const { all: trees, read } = await treesOf(change);
    using lease = await stage("lock", () => this.lease(operation, change, trees, read));
    const attempt = new LargeAttempt(this.dependencies, operation, change, trees, lease, (each) =>
      change.onProgress?.(each),
    );
    // In a job, the batch that made a directory has warned of it already.
    using _undated = this.dependencies.claims.watchUndated(operation.id, (path) => {
      if (!change.directoryTimesNs?.has(path)) warnings.add(undated(path));
    });
    const receiptOf = async (record: OperationRecord): Promise<Receipt> => {
      const receipt = await this.published(operation, record, change);
      if (!receipt.unpublished) await warnOfCopies(volume, attempt.copied, warnings);
      for (const { path } of attempt.forOldNames) warnings.add(copiedForOldName(path));
      const { unowned, stripped, changes } = attempt.caveats ?? {};
      const all = new Warnings(warnings.stored, attempt.caveats?.warnings.stored);
      return { ...receipt, unowned, stripped, ...changes?.counts, named: attempt.named, warnings: all };
    };
    let earlier: OperationRecord | undefined;
    try {
      // Look up the request id again. An earlier attempt at the same request may have been running during `validate`.
      // Claiming the trees stops that attempt unless it has committed, so only now is the answer final.
      earlier = await stage("prepare", () => attempt.claim().then(() => this.earlier(operation)));
      if (!earlier) {
        const intents = await stage("backup", async () => {
          // A hot path may have had a committed change of a dead or frozen replica, which was published only after
          // the listing. So the trees are listed again. The claim keeps cooled paths cold, so this ends.
          for (;;) {
            const listed = await list();
            await assertListedFree(lease, listed);
            if (!(await cool(this.dependencies, listed, operation.signal)) || !change.wholes?.length) return listed;
            await attempt.assertHeld();
          }
        });
        await stage("execute", () => attempt.execute(intents, isForced));
        return await stage("commit", async () => receiptOf(await attempt.commit()));
      }
    } catch (failure) {
      return await stage("recover", async () => receiptOf(await attempt.recover(failure)));
    }
    // If this fails, `resolveAbandoned` removes the claim later.
    await this.dependencies.claims.discard(operation.id).catch(() => undefined);
    return await this.replay(operation, earlier);
  }

  private stagesOf(operation: Operation, change: LargeChange, timings: StageTiming[]): Stage {
    const observed = observedStages(this.dependencies.observer, operation, timings);
    return async (stage, call) => {
      change.onProgress?.({ stage, doneCount: 0, pathCount: change.intents.length });
      const mapped = (error: unknown) => Promise.reject(stage === "commit" ? error : toClientError(error));
      return await observed(stage, () => {
        // A directory counts as one path until the stage `backup` has listed it.
        annotateStage({ "safefile.paths": change.intents.length + (change.wholes?.length ?? 0) });
        return call().catch(mapped);
      });
    };
  }

  /** Runs the checks that need no lease. If the request has already committed, returns its original receipt. */
  private async validate(operation: Operation, change: LargeChange): Promise<Receipt | undefined> {
    const { batons, contents } = this.dependencies;
    const { signal } = operation;
    if (operation.validateOnly) return undefined;
    await batons.cold.waiting();
    const earlier = await this.earlier(operation);
    if (earlier) return await this.replay(operation, earlier);
    await eachOf(contents ? change.intents : [], RULES_PARALLEL, async ({ path, source }) => {
      if (source?.from !== "sent") return;
      const { sha256, sizeBytes } = source;
      const read = async function* () {
        yield* change.read?.(source) ?? [];
      };
      // `isStable: false` keeps the result from being cached under `sha256`. The bytes are verified against that digest
      // only later, when the file is staged.
      await contents?.rules.at(path)?.check({ sha256, sizeBytes, isStable: false, read }, operation);
    });
    await this.compactFor(namedBasesOf(change.intents), signal);
    return undefined;
  }

  /** For `validate_only`: checks the paths as they are now. Nothing is locked, so they may change meanwhile. */
  private async tryOut(operation: Operation, change: LargeChange, intents: TreeIntents): Promise<Receipt> {
    const { dependencies } = this;
    const bases = new Bases(dependencies, false, operation.signal);
    const targetDirs = new TargetDirectories(dependencies, operation, intents, undefined);
    const survey = new TreeSurvey(dependencies.volume, intents, bases, targetDirs);
    const staging = new Staging(dependencies, operation, new ContentSources(dependencies, change), targetDirs, 0n);
    await eachOf(intents.checks, PATHS_PARALLEL, (check) => survey.check(check));
    await eachOf(intents.all, PATHS_PARALLEL, async (intent) => {
      operation.signal.throwIfAborted();
      const unit = await survey.unitOf(intent);
      if (unit) staging.checkLinksBefore(unit);
      if (unit && intent.source) await staging.validate(unit, bases);
    });
    await eachOf(intents.specials.values(), PATHS_PARALLEL, (special) => survey.special(special));
    return { operation: operation.id, requestId: operation.requestId, record: undefined, replayed: false };
  }

  private async lease(
    operation: Operation,
    change: LargeChange,
    trees: readonly (FilePath | "")[],
    read: readonly (FilePath | "")[],
  ): Promise<TreeLease> {
    const { clientLocks } = this.dependencies;
    const { standing, underLock, priority, traceId, signal } = operation;
    if (standing) return { ...standing, assertHeld: () => standing.assertHeld(), [Symbol.dispose]: () => undefined };
    const lock = await clientLocks.using(operation, trees[0] ?? "");
    const changed = trees.filter((tree) => !read.includes(tree));
    const targets = change.yields ? change.intents.map(targetOf) : changed.map(subtreeTarget);
    const prepare = (lease: PassingLease) => assertAskedFree(lease, change);
    const wanted = { priority, traceId, signal, lock, prepare, read: change.yields ? [] : read };
    return await acrossMove(operation.lockWaitMs, signal, (waitMs) =>
      leasePassingLocks(this.dependencies, targets, { ...wanted, waitMs }),
    ).catch((error: unknown) => Promise.reject(endedUnder(underLock, error, trees[0])));
  }

  /** The receipt of the operation that has carried out `request`, if the volume has one (I5). */
  async earlier(request: RequestName & { readonly isRepeatable: boolean }): Promise<OperationRecord | undefined> {
    const { index, archive, journals } = this.dependencies;
    if (!request.isRepeatable) return undefined;
    const generation = await archive.refresh();
    // The Redis index may not have the request ids of the newest packs. `cover` loads them, and returns the manifest
    // generation up to which it has done so. It may just join a load that began at an older generation, in which case
    // it is called a second time.
    if ((await index.coverage.cover()) < generation) await index.coverage.cover();
    const { earlier, covered = -1 } = await index.lookUp(ownedId(request.identity, request.requestId), []);
    const record = earlier && (await journals.find(earlier));
    if (record && isSameRequest(record, request)) return record;
    // Fail if "not found" cannot be trusted: the index names an operation that does not match the request, or Redis has
    // lost data between `cover` and `lookUp`.
    if (earlier || covered < generation) throw new IndexUnavailableError();
    return undefined;
  }

  private async replay(operation: Operation, record: OperationRecord): Promise<Receipt> {
    const { requestId } = operation;
    if (!sameBytes(record.requestSha256, operation.requestSha256))
      throw new RequestIdReusedError({ requestId, operationId: record.operation });
    return { ...(await this.published(operation, record)), replayed: true };
  }

  /** Publishes a committed transaction. After a failure, `resolveAbandoned` retries in the background. */
  async published(
    { requestId }: Pick<Operation, "requestId">,
    record: OperationRecord,
    change?: LargeChange,
  ): Promise<Receipt> {
    const { claims } = this.dependencies;
    const receipt = { operation: record.operation, requestId, record, replayed: false };
    const pathCount = record.large?.changeCount ?? 0;
    let doneCount = 0;
    try {
      await claims.finish(record.operation, (count) => {
        doneCount = Math.min(pathCount, doneCount + count);
        change?.onProgress?.({ stage: "commit", doneCount, pathCount });
      });
      return (await claims.isGivenUp(record.operation)) ? { ...receipt, unpublished: givenUp(record) } : receipt;
    } catch (error) {
      this.unpublished.add(record.operation);
      const path = record.changes[0]?.path ?? ("" as FilePath);
      return {
        ...receipt,
        unpublished: notPublished(
          error instanceof UnpublishedError ? error : new UnpublishedError(record, [path], error),
        ),
      };
    }
  }

  /**
   * Indexes the request id in Redis, and notifies watchers. Up to `NAMED_CHANGES_MAX` changes are sent to them one by
   * one. With more, they get a gap notification, which says that events were omitted.
   */
  private async announce(claim: TreeClaim): Promise<void> {
    const { index, claims, archive } = this.dependencies;
    const receipt = await claims.receiptOf(claim);
    const { changeCount = Infinity } = (receipt?.requestId && receipt.large) || {};
    if (receipt?.requestId) await index.apply([{ ...receipt, changes: [] }]);
    let reportedCount = 0;
    for await (const part of changeCount <= NAMED_CHANGES_MAX ? archive.partsOf(claim.operation) : []) {
      await index.pendingNotifications.notify(part);
      reportedCount += part.changes.length;
    }
    if (reportedCount !== changeCount) await index.pendingNotifications.notifyGap();
  }

  /**
   * Cleans up the claims of transactions that no longer run: publishes the committed ones, and aborts the others.
   * Throws UnpublishedError. Calls `onPublished` when a publication that had failed on this replica is no longer
   * pending.
   */
  async resolveAbandoned(onPublished: (operation: OperationId) => void): Promise<void> {
    const { claims, incarnation, volume, archive } = this.dependencies;
    try {
      await claims.endAll(async (operation) => {
        const owner = partsOf(operation).incarnation;
        return owner === incarnation.id ? !this.running.has(operation) : await isClosed(volume, owner);
      });
    } catch (error) {
      if (error instanceof UnpublishedError) this.unpublished.add(error.record.operation);
      throw error;
    } finally {
      for (const operation of this.unpublished) {
        if (claimOf(archive.manifests.known.manifest, operation)?.state === "committed") continue;
        this.unpublished.delete(operation);
        onPublished(operation);
      }
    }
  }
}

/** A precondition waits for a lock as it does in an ordinary transaction. The source of a copy does not. */
async function assertAskedFree({ passed }: PassingLease, { intents, wholes = [], checks = [] }: LargeChange) {
  if (!passed) return;
  await forEachInSlices(intents, ({ path }) => passed.assertFree(path));
  await forEachInSlices(checks, ({ path }) => passed.assertFree(path, "check"));
  for await (const whole of inSlices(wholes)) await passed.assertWholeFree(whole);
}

/** Another program may have created a file under a locked name since the lease was taken. */
async function assertListedFree({ passed }: TreeLease, { all, specials }: TreeIntents): Promise<void> {
  if (passed) await forEachInSlices([...all, ...specials.values()], ({ path }) => passed.assertFree(path));
}

const targetOf = ({ path, kind }: TreeIntent) => (kind === "REMOVE_DIRECTORY" ? subtreeTarget : pathTarget)(path);

function givenUp({ operation: operationId, large }: OperationRecord): NotPublishedError {
  const obstacle = "The plan of its publication is damaged, so some of its paths still hold what they held before.";
  return new NotPublishedError({ paths: large?.trees ?? [], operationId, obstacle, isGivenUp: true }, undefined);
}
