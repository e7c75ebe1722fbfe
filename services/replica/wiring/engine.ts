import { Captures } from "../../capture/engine/captures.js";
import type { Config } from "../../config/config.js";
import { neededBytesOf, SEGMENTS_IN_STEP, segmentBytesOf } from "../../history/compaction/step-size.js";
import type { HistoryDependencies } from "../../history/dependencies.js";
import { History } from "../../history/history.js";
import { StoredHeads } from "../../history/store/stored-heads.js";
import { TrustedTime } from "../../history/time/trusted-time.js";
import { Announcer } from "../../index/feed/announcer.js";
import { IndexBudget } from "../../index/feed/budget.js";
import { IndexRebuild, type RebuiltIndex } from "../../index/feed/rebuild.js";
import { Resender } from "../../index/feed/resender.js";
import { Tails } from "../../index/feed/tails.js";
import type { Index } from "../../index/redis/index.js";
import { damageLeftMs, lastSoundMs } from "../../integrity/verify/bookmark.js";
import { ScheduleCatalog } from "../../jobs/schedule-catalog.js";
import { Breaking } from "../../locks/client-locks/breaking.js";
import { ClientLocks } from "../../locks/client-locks/client-locks.js";
import { Dependents } from "../../locks/client-locks/dependents.js";
import { LockRecords } from "../../locks/client-locks/records.js";
import type { Leases } from "../../locks/leases/leases.js";
import { SingleFlight } from "../../model/async/serial.js";
import type { IncarnationId, OperationId } from "../../model/operation.js";
import {
  DIRECTORY_MODE,
  type Intent,
  isCreateOnly,
  needsDirectory,
  type Operation,
} from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { lastEntrySearch } from "../../past/last-entries.js";
import { ManagedPaths } from "../../past/managed-paths.js";
import { Files } from "../../read/query/files.js";
import { FileLineage } from "../../read/query/lineage.js";
import { ListedFiles } from "../../read/query/listed-files.js";
import { Listing } from "../../read/query/listing.js";
import { Outcomes } from "../../read/query/outcomes.js";
import { Revisions } from "../../read/query/revisions.js";
import { CommitPauses } from "../../read/query/state/commit-pauses.js";
import { RecentChanges } from "../../read/query/state/recent-changes.js";
import { Timeline } from "../../read/query/timeline.js";
import { Scheduler } from "../../scheduler/scheduler.js";
import { Attempt } from "../../storage/protocol/attempt.js";
import { Clock, type ClockReport } from "../../storage/protocol/clock.js";
import { Fence } from "../../storage/protocol/fence.js";
import { DoubtError, DroppedFileError, OutsideChangeError, SetAsideError } from "../../storage/protocol/found.js";
import { Incarnation } from "../../storage/protocol/incarnation.js";
import type { Part } from "../../storage/protocol/part.js";
import { layoutOf, stagedNameIn } from "../../storage/protocol/staging.js";
import { Takeover } from "../../storage/protocol/takeover.js";
import { DeadReplicaRecovery } from "../../storage/recovery/dead-replica-recovery.js";
import { LostBatons } from "../../storage/recovery/lost-batons.js";
import { Replay } from "../../storage/recovery/replay.js";
import { LargeTransactions } from "../../trees/large-transactions.js";
import type { ExpendableFiles } from "../../volume/expendable.js";
import { VolumeFiller } from "../../volume/fill/filler.js";
import type { Host } from "../../volume/process.js";
import { Reclaimer } from "../../volume/reserve/reclaimer.js";
import { Reserve } from "../../volume/reserve/reserve.js";
import type { Volume } from "../../volume/volume.js";
import type { ContentRules } from "../../write/content-rules/content-rules.js";
import { Backup } from "../../write/pipeline/backup.js";
import { Commit } from "../../write/pipeline/commit.js";
import { Contents } from "../../write/pipeline/contents.js";
import { Execute } from "../../write/pipeline/execute.js";
import { Grouping } from "../../write/pipeline/grouping.js";
import { HeadReadAhead } from "../../write/pipeline/head-read-ahead.js";
import { Appending } from "../../write/pipeline/in-place/appending.js";
import { ExternalDeltas } from "../../write/pipeline/in-place/external-deltas.js";
import { LogDigests } from "../../write/pipeline/in-place/log-digests.js";
import { Lock } from "../../write/pipeline/lock.js";
import { ParentRights } from "../../write/pipeline/parent-rights.js";
import { type Observer, Pipeline } from "../../write/pipeline/pipeline.js";
import { Prefills } from "../../write/pipeline/prefills.js";
import { Prepare } from "../../write/pipeline/prepare.js";
import { Recover } from "../../write/pipeline/recover.js";
import { submitTo } from "../../write/pipeline/submit.js";
import { Validate } from "../../write/pipeline/validate.js";
import { Verify } from "../../write/pipeline/verify.js";
import { Uploads } from "../../write/uploads/uploads.js";
import { stopDependentBy } from "./dependents.js";
import { assertServable, openStorage, type StorageOptions } from "./storage.js";

/** What the engine works on. A replica passes real volumes and servers, a simulation passes models of them. */
export interface EngineDependencies {
  readonly volume: Volume;
  /** The space reserve of `volume`, if a part that was built earlier uses it, too. */
  readonly reserve?: Reserve;
  readonly host: Host;
  readonly index: Index;
  readonly leases: Leases;
  /** The files of client locks on the volume. Lock servers that lost their data get the locks back from them. */
  readonly lockRecords?: LockRecords;
  readonly observer: Observer;
  readonly contentRules?: ContentRules | undefined;
  readonly packs?: StorageOptions["packs"];
  /** The files in which replicas note the time. A starting replica compares them with its clock to detect a jump. */
  readonly timeNotes?: ExpendableFiles | undefined;
  /** Migrates a volume that was full or read-only at the start. The engine writes nothing before that succeeds. */
  readonly migrate?: (() => Promise<void>) | undefined;
}

/** Receives what the engine has to report outside of any call. */
export interface EngineListener {
  /** Must end the process at once. After a failed flush nothing more may be acknowledged (I10). */
  leave(reason: string): void;
  /** Something failed, and is tried again. */
  warn(what: string, error: unknown): void;
  /** The cleanup after a dead incarnation (run of a replica) cannot be completed yet. */
  stuck(incarnation: IncarnationId, error: unknown): void;
  /**
   * Each unfinished operation of a dead incarnation has been completed or aborted. Called just before the incarnation
   * is marked as closed.
   */
  died?(incarnation: IncarnationId): Promise<void>;
  /** The index was missing, and was rebuilt. */
  rebuilt?(rebuilt: RebuiltIndex): void;
  /** An operation has ended without finishing its work on disk. A staged file must still be renamed or removed. */
  unfinished?(): void;
  /** An operation had committed, but could not be applied to the files on disk. A retry has now applied it. */
  published?(operation: OperationId): void;
  /** The baton (ownership record) of `path` was missing, and was recreated. */
  batonRepaired?(path: FilePath): void;
  /**
   * A barrier has been stuck for a long time. A barrier is a wait until the earlier changes of all replicas have been
   * compacted into packs. Called with undefined when a barrier completes.
   */
  barrierHeld?(error: Error | undefined): void;
  /** Receives what is found out about wrong clocks. */
  clock?: ClockReport;
  /** A clock jump postpones every expiry by `heldMs`. Called with 0 when that is over. */
  held?(heldMs: number): void;
}

export type Engine = Awaited<ReturnType<typeof buildEngine>>;

/** Builds all that lies between the API and the volume: stages, journal, index, reads. It recovers nothing yet. */
export async function buildEngine(dependencies: EngineDependencies, config: Config, listener: EngineListener) {
  const reserve = dependencies.reserve ?? (await Reserve.open(dependencies.volume, config));
  const { volume } = reserve;
  const { host, index, leases, observer, contentRules, lockRecords = new LockRecords(volume) } = dependencies;
  await assertServable(volume, dependencies.packs);
  const incarnation = await Incarnation.begin(volume, host, layoutOf(volume), dependencies.migrate);
  leases.incarnation = incarnation.id;
  // Limit the size of journal segments, so that a few fit into the disk space that is reserved for compaction. On a
  // full volume, a segment can be freed only after all of it has been copied into a pack.
  const stepBytes = Math.min(reserve.stepBytes, reserve.journalStepBytes);
  const segmentBytesMax = Math.min(config.segmentBytesMax, segmentBytesOf(stepBytes, config));
  const limits = { ...config, segmentBytesMax };
  const storage = await openStorage(volume, incarnation, limits, {
    packs: dependencies.packs ?? {},
    onJournalFailed: (error) =>
      listener.leave(`the journal cannot be made durable: ${String((error as Error).cause ?? error)}`),
    onCheckpointFailed: (error) => listener.warn("a checkpoint failed; it is tried again", error),
    onDamage: (error) => listener.warn(titleOfDamage(error), error),
    onRescue: (name) => {
      const message = `The journal segment ${name} had lost its name, and was saved from the open file. Find what removes files below .safefile, and run \`safefile verify\`: earlier segments may be gone.`;
      listener.warn("the journal had lost its name", new DoubtError(message));
    },
    indexedHead: async (path) => {
      const revision = await index.indexedRevision(path);
      return { revision, operation: (await index.revisions(path, revision, 1)).get(revision) };
    },
  });
  const { writer, archive, journals, openOperations, checkpoints, batons, heads, store, resolver, waiting } = storage;
  reserve.neededBytes.subscribe(() =>
    neededBytesOf(archive.manifests.known.manifest, Math.min(writer.end.bytes, SEGMENTS_IN_STEP * segmentBytesMax)),
  );
  const time = new TrustedTime({
    volume,
    incarnation: incarnation.id,
    notes: dependencies.timeNotes,
    onHeld: (heldMs) => listener.held?.(heldMs),
  });
  // Check for a clock jump before any recovery runs. The check must know when the volume was last served. It learns
  // that from the files of dead incarnations, which recovery removes.
  if (dependencies.timeNotes) await time.check();
  index.restOn(journals);
  const lostBatons = new LostBatons(volume, journals, batons, resolver, incarnation, listener.batonRepaired);
  batons.seemsLost.subscribe((path, operation) => lostBatons.check(path, operation));
  const announcer = new Announcer(index, openOperations, incarnation.id, config, (error) =>
    listener.warn("committed changes could not be indexed; they are sent again", error),
  );

  const files = new Files(volume, batons, heads, new FileLineage(volume, journals, batons, heads));
  const recent = new RecentChanges(volume, journals, checkpoints, config.recordBytesMax);
  const listed = new ListedFiles({ volume, files, batons, heads, manifests: archive.manifests, recent });
  const listing = new Listing(volume, listed, config.listEntriesMax);
  const revisions = new Revisions(index, batons, heads, resolver, files);
  const outcomes = new Outcomes(index, journals, heads, revisions);
  const contents = contentRules && new Contents(contentRules, volume, store, files, outcomes);

  const validate = new Validate(volume, batons, contents);
  const recover = new Recover(
    volume,
    store,
    waiting,
    (error) => {
      listener.unfinished?.();
      listener.warn("a change has ended, but what it left on the volume is not finished yet", error);
    },
    (operation) => listener.published?.(operation),
  );
  const takeover: Takeover = new Takeover(batons, resolver, (path) => replay.redo(path));
  const protocol = { volume, journals, batons, resolver, takeover };
  // An append in place stages no file. Like a capture, it holds its path's baton, and commits an empty directory.
  const begin = (operation: Operation): Attempt =>
    new Attempt(
      protocol,
      operation.id,
      operation.intents.filter(({ inPlace }) => !inPlace).map(partOf),
      (operation.intents[0]?.inPlace ? operation.intents : operation.checks).map(({ path }) => path),
      stagedNameIn(incarnation.layout, operation.id),
    );
  const fence = new Fence(
    volume,
    batons,
    takeover,
    resolver,
    () => incarnation.nextOperation(),
    (path) => index.headOf(path),
  );
  const dependents = new Dependents(lockRecords, stopDependentBy(fence, storage.claims, archive.manifests));
  const clientLocks = new ClientLocks(leases, lockRecords, dependents, fence, config);
  const prefills = new Prefills(volume, batons, heads, config.inlineBytesMax);
  const lock = new Lock(leases, index, announcer, begin, clientLocks, new Grouping(leases, config), outcomes);
  const parentRights = new ParentRights(volume, config);
  const prepare = new Prepare(prefills, clientLocks, new HeadReadAhead(batons, journals), parentRights);
  const backups = new StoredHeads(archive, journals, store, () => lastSoundMs(volume));
  const settling = new SingleFlight();
  const digests = new LogDigests(volume, store, archive, () => {
    // The periodic compaction reports a failure that lasts.
    settling.run(() => history.settle(undefined)).catch(() => undefined);
  });
  const deltas = new ExternalDeltas(volume, store, digests, config);
  const backup = new Backup(volume, journals, heads, store, backups, index.coverage, config, deltas);
  const appending = new Appending(volume, store, digests, config, contents);
  const newLastEntrySearch = () =>
    lastEntrySearch(
      { archive, journals, revisions, heads },
      async (path) => announcer.hasBelow(path) || index.mayHaveBelow(path),
    );
  const execute = new Execute(volume, store, config, contents, appending, parentRights, newLastEntrySearch);
  const verify = new Verify(volume, contents);
  const clock = new Clock(
    volume,
    incarnation.id,
    listener.clock ?? { differs: () => undefined, agrees: () => undefined, ahead: () => undefined },
  );
  await clock.check();
  const commit = new Commit(heads, announcer, clock, volume.kind);
  const pauses = new CommitPauses(leases);
  const pipeline = new Pipeline(
    {
      validate: validate.run.bind(validate),
      lock: lock.runOrJoin.bind(lock),
      prepare: prepare.run.bind(prepare),
      backup: backup.run.bind(backup),
      execute: execute.run.bind(execute),
      verify: verify.run.bind(verify),
      commit: (plan, ...results) =>
        pauses.before(plan.operation.intents)?.then(() => commit.run(plan, ...results)) ?? commit.run(plan, ...results),
      recover: recover.run.bind(recover),
    },
    observer,
    config.operationsMax,
  );

  const durable = async (): Promise<number> => (await archive.manifests.durable()).manifest.generation;
  // Whether a path has no history, which shows as a probe that finds no baton (ownership record). The probe also
  // consults the index, so that a lost baton is not mistaken for a new path. After an error, assume a history.
  const isUnknown = (path: FilePath): Promise<boolean> =>
    batons
      .probe(path, () => index.headOf(path))
      .then(
        (baton) => !baton,
        () => false,
      );
  const budget = new IndexBudget(index, journals.packed, durable, config, isUnknown);
  const rebuild = new IndexRebuild(
    index,
    journals,
    checkpoints,
    batons,
    resolver,
    heads,
    budget,
    config.requestIdKeepMs,
    config.recoverParallel,
  );
  index.missing.subscribe(() => {
    rebuild
      .runIfMissing()
      .then((rebuilt) => rebuilt && listener.rebuilt?.(rebuilt))
      .catch((error: unknown) => listener.warn("the index could not be rebuilt; it is tried again", error));
  });
  const tails = new Tails(index, journals, checkpoints, batons, heads, config.recoverParallel);
  const survivor = new DeadReplicaRecovery({
    ...{ ...storage, volume, index, tails },
    own: incarnation,
    deadMs: config.incarnationDeadMs,
    onError: listener.stuck,
    onDeath: async (dead) => {
      // Notify watchers of the changes that the dead replica had captured but not yet announced. A failure can be
      // ignored, because the next capture sends these notifications, too.
      await captures.notifier.catchUp(dead).catch(() => undefined);
      await listener.died?.(dead);
    },
  });
  const resender = new Resender(index, journals, incarnation.id, announcer, tails);
  const replay = new Replay({ ...storage, volume, incarnation }, survivor, config.recoverParallel);
  const reclaimer: Reclaimer = new Reclaimer(
    volume,
    {
      removeUploads: (bytes, idleMs) => uploads.removeAbandoned(bytes, idleMs),
      applyRetention: () => history.removeExpired(),
    },
    listener.warn,
  );
  const uploads = new Uploads(volume, incarnation, config, reclaimer.withRoom);
  const scheduler = new Scheduler();
  const historyParts: HistoryDependencies & typeof storage & { limits: Config } = {
    ...storage,
    volume,
    incarnation,
    limits: config,
    reserve,
    time,
    scheduler,
    barrierHeld: (error) => listener.barrierHeld?.(error),
    wake: () => leases.wakeReplicas(),
    forget: (path, removed) => index.forget(path, removed),
    drop: (packed) => index.drop(packed),
    warn: listener.warn,
  };
  const history = new History(historyParts);
  const stages = { lock, backup, recover };
  const captures: Captures = new Captures({
    ...historyParts,
    history,
    revisions,
    clock,
    index,
    announcer,
    stages,
    damageLeftMs: () => damageLeftMs(volume),
  });
  const managed = new ManagedPaths(index, tails, revisions);
  VolumeFiller.watch(volume, listener.warn);
  const large = new LargeTransactions({
    ...historyParts,
    ...{ history, index, leases, clientLocks, fence, revisions, clock, observer, contents, pipeline, pauses },
    newLastEntrySearch,
    backups,
    managedIn: (tree) => managed.within(tree),
  });
  const compacting = new SingleFlight();
  const compact = () => compacting.run(() => history.compact());
  return {
    ...storage,
    volume,
    reserve,
    reclaimer,
    history,
    captures,
    scheduleCatalog: new ScheduleCatalog(volume),
    scheduler,
    time,
    index,
    leases,
    clientLocks,
    fence,
    breaking: new Breaking(leases, lockRecords, dependents, fence),
    incarnation,
    lostBatons,
    backups,
    announcer,
    pipeline,
    pauses,
    large,
    submit: submitTo({
      volume,
      pipeline,
      large,
      incarnation,
      resolver,
      clientLocks,
      reserve,
      reclaimer,
      contents,
      compact,
    }),
    files,
    listing,
    revisions,
    outcomes,
    managed,
    timeline: new Timeline(revisions, volume),
    rebuild,
    budget,
    resender,
    tails,
    survivor,
    replay,
    uploads,
    contents,
  };
}

function titleOfDamage(error: unknown): string {
  if (error instanceof SetAsideError) return "files were moved to found/";
  if (error instanceof DroppedFileError) return "NFS has deleted a file that another program had open";
  if (error instanceof OutsideChangeError) return "another program has changed a log during an append";
  return "a part of the history is damaged; the rest stays in use";
}

const partOf = (intent: Intent): Part => {
  const { path, kind, source } = intent;
  const isDirectory = kind === "MAKE_DIRECTORY";
  return {
    path,
    makes: isDirectory ? "directory" : source ? "file" : "nothing",
    needsDirectory: needsDirectory(intent),
    mode: isDirectory ? (intent.mode ?? DIRECTORY_MODE) : undefined,
    createOnly: isCreateOnly(intent),
    uploadId: source?.from === "upload" ? source.uploadId : undefined,
  };
};
