/**
 * A large transaction changes many paths atomically, without the journal. It writes its revisions directly into packs,
 * with a head table that lists each path's head (newest revision). It commits by adding those files to the manifest,
 * the volume's list of history files.
 */
import { DrainingError, LockFencedError, OutcomeUnknownError, ValidationError } from "../errors/index.js";
import { DIRECTORIES, PlanWriter, TREES, workDirOf } from "../history/claims/work-dir.js";
import { claimOf } from "../history/manifest/tree-claim.js";
import { Throttle } from "../history/packs/throttle.js";
import { eachOf } from "../model/async/each.js";
import type { LargeChange, LargeProgress } from "../model/large-change.js";
import type { Lease, Operation } from "../model/operation-request.js";
import type { Receipt } from "../model/receipt.js";
import type { OperationRecord } from "../model/record.js";
import { annotateStage } from "../monitoring/telemetry/stage-span.js";
import { toClientError } from "../storage/protocol/client-error.js";
import { timeAfter } from "../storage/protocol/clock.js";
import type { Identified } from "../storage/protocol/moved-files.js";
import { stagingOf } from "../storage/protocol/names.js";
import { succeeded } from "../volume/volume.js";
import { Bases } from "./bases.js";
import { BatchWriter, PATHS_PARALLEL } from "./batch-writer.js";
import { LargeCommit } from "./commit.js";
import type { TreeDependencies } from "./dependencies.js";
import { Drafts } from "./drafts.js";
import type { TreeIntents } from "./intents.js";
import { checkPlan } from "./last-check.js";
import { Packing } from "./packing.js";
import { ContentSources } from "./sources.js";
import { Staging } from "./staging.js";
import { TreeSurvey } from "./survey.js";
import { TargetDirectories } from "./target-directories.js";

/** How often a running transaction checks whether another writer has stopped it. The commit does not rely on this. */
const POLL_MS = 1_000;

/**
 * The state machine of one large transaction, in the replica that runs it:
 *
 *   new ──claim()──▶ claimed ──execute()──▶ ready ──commit()──▶ committed
 *                       └───────────recover()─┴──▶ stopped
 *
 * - claimed: the manifest lists the transaction's trees (its claim).
 * - ready: the staged files, packs, head table and plan are durable, and unknown to other replicas.
 * - committed: the manifest lists the packs. `Claims.finish` publishes the files, in any replica.
 *
 * Invariant: no other operation changes a path between the read of its head and the commit (I3). An ordinary writer
 * first creates the path's baton (ownership record), and then reads the manifest. The transaction first writes its
 * claim, and then looks for batons. So at least one of them sees the other. A writer that sees the claim stops the
 * transaction, or publishes it if it has committed. Stopping and committing are both compare-and-swaps of the manifest,
 * so exactly one succeeds. Leases only avoid wasted work.
 */
export class LargeAttempt {
  /**
   * For the reply to the client: owners and attributes that could not be kept, and how many files got a more permissive
   * mode.
   */
  caveats: Pick<TargetDirectories, "unowned" | "stripped" | "changes" | "warnings"> | undefined;
  named: Receipt["named"];
  /** Moved files that were staged as copies; see `BatchWriter`. */
  copied: readonly Identified[] = [];
  forOldNames: readonly Identified[] = [];
  private committing: LargeCommit | undefined;
  private receipt: OperationRecord | undefined;
  private polledMs = performance.now();

  constructor(
    private readonly dependencies: TreeDependencies,
    private readonly operation: Operation,
    private readonly change: LargeChange,
    private readonly trees: readonly string[],
    private readonly lease: Lease,
    private readonly report: (progress: LargeProgress) => void,
  ) {}

  private get path(): string {
    return this.trees[0] ?? "";
  }

  async claim(): Promise<void> {
    const { claims, volume, incarnation } = this.dependencies;
    if (!(await claims.make(this.operation.id, this.trees, this.change.yields))) throw this.fencedError();
    // If the other replicas have declared this one dead and cleaned up after it, nobody would clean up the new claim.
    // Their recovery first removes this replica's staging directory, and then looks for its claims. So if the directory
    // still exists now, any recovery will see the claim.
    if (!(await volume.isThere(volume.control(stagingOf(incarnation.id))))) throw new DrainingError();
    await this.assertHeld();
  }

  /**
   * Stages and packs all changes. Between `claim` and this call, the caller must remove the paths' batons with `cool`.
   * See `checkPlan` for `isForced`.
   */
  async execute(intents: TreeIntents, isForced: boolean): Promise<void> {
    const { dependencies, operation, change } = this;
    const { volume, archive, clock } = dependencies;
    const { id, requestId, identity, requestSha256, labels, traceId, signal } = operation;
    annotateStage({ "safefile.paths": intents.all.length });
    const { manifest } = await archive.manifests.current();
    const home = workDirOf(id);
    // These directories need no fsync here, because `syncAll` below runs before the commit.
    await succeeded(volume.makeDirectory(volume.control(TREES)), ["EEXIST"]);
    for (const name of [home, ...DIRECTORIES.map((each) => `${home}/${each}`)])
      await volume.makeDirectory(volume.control(name));
    let names = 0;
    const { sparesNew = false } = change;
    const workDir = { home, plan: new PlanWriter(volume, id), sparesNew, nextName: () => names++ };
    const header = {
      operation: id,
      requestId,
      identity,
      requestSha256,
      timeMs: await clock.nowMs(),
      labels,
      traceId,
      changes: [],
    };
    await using drafts = new Drafts(dependencies, header, this.trees, new Throttle(0, signal));
    const bases = new Bases(dependencies, true, signal);
    const targetDirs = new TargetDirectories(dependencies, operation, intents, workDir);
    const survey = new TreeSurvey(volume, intents, bases, targetDirs);
    const sources = new ContentSources(dependencies, change);
    const staging = new Staging(dependencies, operation, sources, targetDirs, BigInt(header.timeMs) * 1_000_000n);
    const packing = new Packing(dependencies, manifest, drafts, targetDirs, `${home}/copy`, signal);
    await eachOf(intents.checks, PATHS_PARALLEL, (check) => survey.check(check));
    const writer = new BatchWriter(intents, workDir, dependencies, { bases, targetDirs, survey, staging, packing });
    await writer.run(async (doneCount) => {
      this.report({ stage: "execute", doneCount, pathCount: intents.all.length });
      signal.throwIfAborted();
      if (performance.now() > this.polledMs + POLL_MS) await this.assertHeld();
    });
    this.caveats = targetDirs;
    this.copied = writer.copied;
    this.forOldNames = writer.forOldNames;
    for (const [path, timeNs] of change.directoryTimesNs ?? []) workDir.plan.add("times", [path, String(timeNs)]);
    const pages = await workDir.plan.end();
    const receipt = await drafts.end();
    this.named = drafts.named;
    // Before the commit, make the staged files and the plan durable, and also the removal of the batons by `cool`.
    await staging.flushes.end();
    await volume.syncAll();
    await checkPlan(volume, operation, pages, intents, isForced);
    // Date the revisions at the commit, not at the start. Otherwise a restore to a time in between would include
    // changes that were not visible yet.
    const timeMs = timeAfter(await clock.nowMs(), [packing.newestMs]);
    this.receipt = { ...receipt, timeMs };
    const table = await drafts.table(timeMs);
    const isByAdministrator = operation.linkRights?.mayAdminister() === true;
    const ready = { operation: id, first: manifest, packs: drafts.packs, table, pages, timeMs, isByAdministrator };
    this.committing = new LargeCommit(dependencies, { ...ready, deltaBases: packing.uncertain, intents: intents.all });
  }

  /**
   * Commits the transaction. The last point at which the caller's deadline or a lost lease can abort the transaction.
   */
  async commit(): Promise<OperationRecord> {
    await this.dependencies.pauses.before(this.trees.map((path) => ({ path })));
    await this.assertHeld();
    await this.committing?.run();
    await this.committing?.removeDrafts();
    return this.receipt as OperationRecord;
  }

  /**
   * Returns the receipt if the transaction has committed after all. Otherwise stops it, and throws the error for the
   * client.
   */
  async recover(failure: unknown): Promise<OperationRecord> {
    const { claims, archive, warn } = this.dependencies;
    const { id, requestId } = this.operation;
    const isFenced = await archive.manifests.current().then(
      ({ manifest }) => {
        // The recovery of a replica that seemed dead removes its claim. What the transaction has found wrong with a
        // path since then may be another replica's work.
        const state = claimOf(manifest, id)?.state;
        return state === "stopped" || (!state && failure instanceof ValidationError);
      },
      () => false,
    );
    const hasCommitted =
      this.committing?.isOffered &&
      (await claims.hasCommitted(id).catch((error: unknown) => {
        throw new OutcomeUnknownError(
          { path: this.path, operationId: id, requestId },
          new AggregateError([failure, error]),
        );
      }));
    await this.committing?.removeDrafts();
    if (hasCommitted) return this.receipt as OperationRecord;
    await claims
      .discard(id)
      .catch((error: unknown) => warn("the files of a stopped transaction are removed later", error));
    throw isFenced ? this.fencedError() : toClientError(failure);
  }

  async assertHeld(): Promise<void> {
    const { archive, clientLocks } = this.dependencies;
    const { id, signal } = this.operation;
    this.polledMs = performance.now();
    signal.throwIfAborted();
    this.lease.assertHeld();
    await clientLocks.assertInForce(this.operation, this.path);
    if (claimOf((await archive.manifests.current()).manifest, id)?.state !== "staging") throw this.fencedError();
  }

  private fencedError(): LockFencedError {
    return new LockFencedError({ path: this.path, operationId: this.operation.id });
  }
}
