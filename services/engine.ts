import { Checkpointer } from "./checkpoint/checkpointer.js";
import { Checkpoints } from "./checkpoint/checkpoints.js";
import { Breaking } from "./client-locks/breaking.js";
import { ClientLocks } from "./client-locks/client-locks.js";
import { Fence } from "./client-locks/fence.js";
import { LockRecords } from "./client-locks/records.js";
import type { Config } from "./config/config.js";
import type { ContentRules } from "./content/content-rules.js";
import { Archive } from "./history/archive.js";
import { History } from "./history/history.js";
import { Manifests } from "./history/manifests.js";
import type { Index } from "./index/index.js";
import { Announcer } from "./indexing/announcer.js";
import { Rebuild, type Rebuilt } from "./indexing/rebuild.js";
import { Repair } from "./indexing/repair.js";
import { Tails } from "./indexing/tails.js";
import { Journals } from "./journal/journals.js";
import { OpenOperations } from "./journal/open-operations.js";
import { JournalWriter } from "./journal/writer.js";
import type { Leases } from "./leases/leases.js";
import type { IncarnationId } from "./model/operation.js";
import { DIRECTORY_MODE, type Intent, isCreateOnly, type Operation } from "./model/operation-request.js";
import type { FilePath } from "./model/path.js";
import { Packs } from "./packs/packs.js";
import { Backup } from "./pipeline/backup.js";
import { Commit } from "./pipeline/commit.js";
import { Contents } from "./pipeline/contents.js";
import { Drafts } from "./pipeline/drafts.js";
import { Execute } from "./pipeline/execute.js";
import { Lock } from "./pipeline/lock.js";
import { type Observer, Pipeline } from "./pipeline/pipeline.js";
import { Recover } from "./pipeline/recover.js";
import { submitTo } from "./pipeline/submit.js";
import { Validate } from "./pipeline/validate.js";
import { Verify } from "./pipeline/verify.js";
import { Attempt } from "./protocol/attempt.js";
import { Batons } from "./protocol/baton.js";
import { Clock, type ClockReport } from "./protocol/clock.js";
import { layoutOf } from "./protocol/format.js";
import { Heads } from "./protocol/heads.js";
import { Incarnation } from "./protocol/incarnation.js";
import { incarnationName } from "./protocol/names.js";
import type { Part } from "./protocol/part.js";
import { Resolver } from "./protocol/resolver.js";
import { stagedNameIn } from "./protocol/staging.js";
import { Files } from "./query/files.js";
import { Lineage } from "./query/lineage.js";
import { Listing } from "./query/listing.js";
import { Outcomes } from "./query/outcomes.js";
import { Revisions } from "./query/revisions.js";
import { Replay } from "./recovery/replay.js";
import { Survivor } from "./recovery/survivor.js";
import { Store } from "./store/store.js";
import { Uploads } from "./uploads/uploads.js";
import type { Host } from "./volume/process.js";
import type { Volume } from "./volume/volume.js";

/** What the engine works on. A replica passes real volumes and servers, a simulation passes models of them. */
export interface Outside {
  readonly volume: Volume;
  readonly host: Host;
  readonly index: Index;
  readonly leases: Leases;
  /** The files of client locks on the volume. Lock servers that lost their data get the locks back from them. */
  readonly lockRecords?: LockRecords;
  readonly observer: Observer;
  readonly contentRules?: ContentRules | undefined;
  /** The keys of packs, and where they are compressed. */
  readonly packs?: ConstructorParameters<typeof Packs>[1];
}

/** Receives what the engine has to report outside of any call. */
export interface Told {
  /** Must end the process at once. After a failed flush nothing more may be acknowledged (I10). */
  leave(reason: string): void;
  /** Something failed, and is tried again. */
  warn(what: string, error: unknown): void;
  /** A dead incarnation cannot be ended yet. */
  stuck(incarnation: IncarnationId, error: unknown): void;
  /** The operations of a dead incarnation are resolved, and it is about to be closed. */
  died?(incarnation: IncarnationId): Promise<void>;
  /** The index was missing, and was rebuilt. */
  rebuilt?(rebuilt: Rebuilt): void;
  /** An operation has ended, but left something on the volume that has to be published or removed. */
  unfinished?(): void;
  /** Receives what is found out about wrong clocks. */
  clock?: ClockReport;
}

export type Engine = Awaited<ReturnType<typeof buildEngine>>;

/** Builds all that lies between the API and the volume: stages, journal, index, reads. It recovers nothing yet. */
export async function buildEngine(outside: Outside, config: Config, told: Told) {
  const { volume, host, index, leases, observer, contentRules, lockRecords = new LockRecords(volume) } = outside;
  const incarnation = await Incarnation.begin(volume, host, await layoutOf(volume));
  leases.incarnation = incarnation.id;
  const writer = await JournalWriter.open(
    volume,
    incarnation.id,
    {
      segmentBytesMax: config.segmentBytesMax,
      growBytes: config.journalGrowBytes,
      reserveBytes: config.journalReserveBytes,
      recordBytesMax: config.recordBytesMax,
    },
    (error) => told.leave(`the journal cannot be made durable: ${String((error as Error).cause ?? error)}`),
  );
  const manifests = new Manifests(volume, () => incarnation.nextOperation());
  const archive = new Archive(manifests, new Packs(volume, outside.packs ?? {}));
  await archive.refresh();
  const journals = new Journals(volume, incarnation.id, writer, config, archive);
  const batons = new Batons(volume, config.headsCachedMax, config.batonKeepMs);
  const resolver = new Resolver(volume, journals);
  const heads = new Heads(volume, journals, config.headsCachedMax);
  const store = new Store(volume, archive);
  const openOperations = new OpenOperations(writer);
  const checkpoints = new Checkpoints(volume, incarnation.id, config.recordBytesMax, archive);
  const checkpointer = new Checkpointer(journals, openOperations, checkpoints, writer, config, (error) =>
    told.warn("a checkpoint failed; it is tried again", error),
  );
  const announcer = new Announcer(index, openOperations, incarnation.id, config, (error) =>
    told.warn("committed changes could not be indexed; they are sent again", error),
  );

  const files = new Files(volume, batons, heads, new Lineage(volume, journals, batons, heads));
  const listing = new Listing(volume, files, config.listEntriesMax);
  const revisions = new Revisions(index, batons, heads, resolver, files);
  const contents =
    contentRules && new Contents(contentRules, volume, store, files, new Outcomes(index, journals, heads, revisions));

  const validate = new Validate(volume, batons, contents);
  const recover = new Recover(volume, store, (error) => {
    told.unfinished?.();
    told.warn("a change has ended, but what it left on the volume is not finished yet", error);
  });
  const repairPath = (path: FilePath): Promise<unknown> => replay.repair(path);
  const begin = (operation: Operation): Attempt =>
    new Attempt(
      volume,
      journals,
      batons,
      resolver,
      operation.id,
      operation.intents.map(partOf),
      operation.checks.map(({ path }) => path),
      repairPath,
      stagedNameIn(incarnation.layout, operation.id),
    );
  const fence = new Fence(volume, batons, resolver, () => incarnation.nextOperation(), repairPath);
  const clientLocks = new ClientLocks(leases, lockRecords, fence, config);
  const drafts = new Drafts(volume, batons, heads, config.inlineBytesMax);
  const lock = new Lock(leases, index, announcer, begin, recover.run.bind(recover), clientLocks, drafts);
  const backup = new Backup(volume, journals, heads, store, config);
  const execute = new Execute(volume, store, config, contents);
  const verify = new Verify(contents);
  const clock = new Clock(
    volume,
    volume.control(incarnationName(incarnation.id)),
    told.clock ?? { differs: () => undefined, agrees: () => undefined, ahead: () => undefined },
  );
  await clock.look();
  const commit = new Commit(journals, heads, announcer, clock, volume.kind);
  const pipeline = new Pipeline(
    {
      validate: validate.run.bind(validate),
      lock: lock.run.bind(lock),
      backup: backup.run.bind(backup),
      execute: execute.run.bind(execute),
      verify: verify.run.bind(verify),
      commit: commit.run.bind(commit),
      recover: recover.run.bind(recover),
    },
    observer,
    config.operationsMax,
  );

  const rebuild = new Rebuild(index, journals, checkpoints, batons, resolver, heads, config.recoverParallel);
  // The caller reads the record next, and meets a failure then.
  index.hasExpired = async (operation) => (await journals.receiptOf(operation).catch(() => undefined)) === "expired";
  index.onMissing = () => {
    rebuild
      .runIfMissing()
      .then((rebuilt) => rebuilt && told.rebuilt?.(rebuilt))
      .catch((error: unknown) => told.warn("the index could not be rebuilt; it is tried again", error));
  };
  const tails = new Tails(index, journals, checkpoints, batons, heads, config.recoverParallel);
  const survivor = new Survivor(
    volume,
    journals,
    checkpoints,
    index,
    batons,
    tails,
    resolver,
    incarnation,
    config.incarnationDeadMs,
    told.stuck,
    async (dead) => await told.died?.(dead),
  );
  const repair = new Repair(index, journals, incarnation.id, announcer, tails);
  const replay = new Replay(
    volume,
    journals,
    checkpoints,
    batons,
    heads,
    store,
    incarnation,
    survivor,
    config.recoverParallel,
  );
  const uploads = new Uploads(volume, incarnation, config);
  const history = new History({
    volume,
    incarnation,
    archive,
    journals,
    checkpoints,
    batons,
    heads,
    store,
    limits: config,
    checkpoint: () => checkpointer.run(),
    forget: (path, removed) => index.forget(path, removed),
    warn: told.warn,
  });
  return {
    volume,
    history,
    index,
    leases,
    clientLocks,
    breaking: new Breaking(leases, lockRecords, fence),
    incarnation,
    writer,
    journals,
    batons,
    heads,
    store,
    announcer,
    pipeline,
    submit: submitTo(pipeline, incarnation),
    files,
    listing,
    revisions,
    rebuild,
    repair,
    tails,
    survivor,
    replay,
    checkpoints,
    checkpointer,
    uploads,
    contents,
  };
}

const partOf = (intent: Intent): Part => {
  const { path, kind, source } = intent;
  const isDirectory = kind === "MAKE_DIRECTORY";
  return {
    path,
    makes: isDirectory ? "directory" : source ? "file" : "nothing",
    mode: isDirectory ? (intent.mode ?? DIRECTORY_MODE) : undefined,
    createOnly: isCreateOnly(intent),
    uploadId: source?.from === "upload" ? source.uploadId : undefined,
  };
};
