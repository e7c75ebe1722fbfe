import { SafeOperationError } from "../errors/index.js";
import { ManifestLostError } from "../history/manifest/witness.js";
import type { RebuiltIndex } from "../index/feed/rebuild.js";
import { isRevisionAccepted } from "../integrity/verify/known-damage.js";
import type { Broken } from "../locks/client-locks/broken.js";
import { Emitter } from "../model/async/emitter.js";
import type { RevisionId } from "../model/delta.js";
import type { Operation } from "../model/operation-request.js";
import type { Receipt, StageName } from "../model/receipt.js";
import { andMore } from "../monitoring/incidents/incident.js";
import { type IncidentLimits, Incidents } from "../monitoring/incidents/incidents.js";
import type { Ledger } from "../monitoring/incidents/ledger.js";
import { volumeError } from "../storage/protocol/client-error.js";
import { DoubtError, OutsideChangeError } from "../storage/protocol/found.js";
import { UnpublishedError } from "../storage/protocol/unpublished.js";
import type { Replayed } from "../storage/recovery/replay.js";
import type { Observer } from "../write/pipeline/pipeline.js";
import { isFreeing } from "../write/pipeline/submission.js";

/** How many damaged contents this replica remembers, to report each once. Beyond that it reports no more. */
const DAMAGES_MAX = 1_000;
const VOLUME_REASONS: Readonly<Record<string, string>> = {
  VOLUME_FULL: "The volume is full: changes are refused.",
  VOLUME_READ_ONLY: "The volume is read-only: changes are refused.",
  VOLUME_UNAVAILABLE: "The volume answers with errors.",
};

/**
 * Creates incidents, the stored reports for operators, by observing the replica: the results of write pipeline stages,
 * failed calls, journal replays and index rebuilds. So the pipeline needs no knowledge of incidents, and never waits
 * for one to be written.
 */
export class Notices {
  private readonly damages = new Set<string>();
  /** Changes that were stopped because the replica drains. */
  aborted = 0;
  /** Whether the outcome of every operation is certain. If one is in doubt, another replica has to resolve it (I7). */
  allResolved = true;
  /** Whether another replica has declared this one dead. The assembly sets it once the incarnation exists. */
  isDeclaredDead = async (): Promise<boolean> => false;

  readonly incidents: Incidents;
  /**
   * The errors that keep committed changes from being published, that is, applied to the files on disk. The key is the
   * id of the operation, or of the dead incarnation that made the change.
   */
  readonly obstacles = new Map<string, SafeOperationError>();
  /** Emits whether all committed changes are visible. */
  readonly publication = new Emitter<[isPublished: boolean]>();
  /** Emits the I/O error that opens an incident about the volume. The incident itself has only the error's code. */
  readonly volumeFailed = new Emitter<[cause: unknown, traceId: string]>();

  constructor(ledger: Ledger, limits: IncidentLimits, onError: (incident: string, error: unknown) => void) {
    this.incidents = new Incidents(ledger, limits, onError);
  }

  /** Wraps `inner`, and records incidents from the results and failures of stages. */
  observer(inner: Observer): Observer {
    return {
      stage: async (stage, operation, call) => {
        try {
          const result = await inner.stage(stage, operation, call);
          if (stage === "commit" || stage === "recover") this.committed(operation, result as Receipt);
          return result;
        } catch (error) {
          this.stageFailed(stage, operation, error);
          throw error;
        }
      },
    };
  }

  /** Records the failure of a call, or of work in the background. */
  failed(error: unknown, traceId = "", subject = ""): void {
    if (error instanceof DoubtError) {
      const kind = error instanceof OutsideChangeError ? "EXTERNAL_CHANGE" : "CORRUPTION";
      this.incidents.report({ kind, message: error.message });
    }
    if (error instanceof ManifestLostError) {
      this.incidents.open("manifest", { kind: "CORRUPTION", message: error.message, traceId });
      return;
    }
    const failure = error instanceof SafeOperationError ? error : volumeError(error);
    if (!failure) return;
    const { path = "", revision = "0", where = "" } = failure.metadata;
    const volume = VOLUME_REASONS[failure.reason];
    // VOLUME_UNAVAILABLE without a cause is no I/O failure, so it opens no incident. It means that the service is
    // waiting for another replica, for example at a barrier.
    const isWaiting = failure.reason === "VOLUME_UNAVAILABLE" && failure.cause === undefined;
    if (volume && !isWaiting) {
      const { errno } = failure.metadata;
      const message = failure.reason === "VOLUME_UNAVAILABLE" && errno ? `${volume} The first was ${errno}.` : volume;
      const open = (): void => {
        if (failure.reason === "VOLUME_UNAVAILABLE" && !this.incidents.isOpen(failure.reason))
          this.volumeFailed.emit(failure.cause, traceId);
        this.incidents.open(failure.reason, { kind: "VOLUME", message, traceId });
      };
      // A replica that was declared dead misses its files because another replica has removed them. The volume is fine.
      if (errno === "ENOENT") this.isDeclaredDead().then((isDead) => isDead || open(), open);
      else open();
    }
    if (failure.reason !== "REVISION_CORRUPT") return;
    const key = `${path}@${revision} ${where}`;
    if (this.damages.has(key) || this.damages.size >= DAMAGES_MAX) return;
    this.damages.add(key);
    const about = { path, revision: Number(revision) || 0, traceId, subject, resolveTimeMs: undefined };
    const report = (): void => this.incidents.report({ kind: "CORRUPTION", message: failure.message, ...about }, key);
    isRevisionAccepted(this.incidents, path, about.revision).then((isAccepted) => isAccepted || report(), report);
  }

  /** Records that a committed change is not visible. `owner` is its operation, or the dead incarnation that made it. */
  unpublished(owner: string, error: SafeOperationError, traceId = ""): void {
    const known = this.obstacles.get(owner);
    if (known && !isOutdatedBy(known, error)) return;
    this.incidents.close(`unpublished ${owner}`);
    this.obstacles.set(owner, error);
    this.publication.emit(false);
    const { message, metadata } = error;
    const about = { path: metadata.path ?? "", operation: metadata.operation_id ?? "", traceId };
    this.incidents.open(`unpublished ${owner}`, { kind: "VOLUME", message, outcome: "COMMITTED", ...about });
  }

  published(owner: string): void {
    if (this.obstacles.delete(owner)) this.publication.emit(this.obstacles.size === 0);
    this.incidents.close(`unpublished ${owner}`);
  }

  /**
   * Records a failed fsync, just before the process exits. Writing the incident may fail, too. Operators then still get
   * the incident in which another replica reports this one as dead.
   */
  durabilityLost(): Promise<void> {
    const message = "A write to the volume could not be made durable, so the replica ended at once.";
    this.incidents.report({ kind: "DURABILITY", message }, "durability");
    return this.incidents.written();
  }

  replayed({ paths, republished, leftOut, refused = [] }: Replayed): void {
    const message = `Recovered after a restart of the host: ${paths} paths checked, ${republished} files published again, ${leftOut} changes left out that were never acknowledged.`;
    const [path = ""] = refused;
    const left = ` The file system refuses to change ${path}${andMore(refused.length)}, so the acknowledged content is missing there. Correct the permission, flag or mount, then write the file again.`;
    this.incidents.report({ kind: "REPLAY", message: path ? message + left : message, path });
  }

  rebuilt({ paths, records }: RebuiltIndex): void {
    if (records === 0) return; // A new volume has no index yet.
    // The message lists several causes, because this replica cannot know whether the index was lost or invalidated on
    // purpose.
    const message = `The index of ${paths} paths was rebuilt from the volume, and nothing is lost. That is expected after a repair, a rebuild or an upgrade. Otherwise check whether Redis has restarted or evicts keys, or whether one of its servers has failed.`;
    this.incidents.report({ kind: "INDEX", message });
  }

  copied({ volumeId, formerId }: { readonly volumeId: string; readonly formerId: string }): void {
    const message = `The keys of volume ${formerId} in Redis describe another copy of it, or a later state. This one has the id ${volumeId} from here on, and keys of its own. The old keys may be deleted once no other copy is served.`;
    this.incidents.report({ kind: "INDEX", message });
  }

  backupDamaged({ path, revision }: RevisionId): void {
    const key = `${path}@${revision}`;
    const message = `The stored copy of revision ${revision} of ${path} is damaged or unreadable. Before the file is changed, it is stored again as revision ${revision + 1}, and the replica then repairs the store from that copy. Check the disk, and run \`safefile verify\`.`;
    this.incidents.report({ kind: "CORRUPTION", message, path, revision }, key);
  }

  batonRepaired(path: string): void {
    const message = `The ownership record of ${path} was missing in .safefile/batons, and was made anew from the journals. No revision is lost. Find out what removes files there.`;
    this.incidents.report({ kind: "CORRUPTION", message, path }, "baton");
  }

  barrierHeld(error: Error | undefined): void {
    if (!error) return void this.incidents.close("barrier");
    const message = `The ownership records in .safefile/batons are not cleaned up, so each changed path keeps two inodes. Changes go on. ${error.message}`;
    this.incidents.open("barrier", { kind: "VOLUME", message });
  }

  /** Records that `identity` has broken a lock. Resolves once the incident is written, or cannot be. */
  async lockBroken({ line, record, outcome, reason }: Broken, identity: string, traceId: string): Promise<void> {
    const { id, targets, owner } = line.entry;
    const whose = owner.isClientLock ? owner.name || "a client" : `operation ${owner.operation}`;
    const [first] = targets;
    const message = `The lock ${id} of ${whose} on ${first?.path || "/"}${andMore(targets.length)} was broken${identity && ` by ${identity}`}: ${reason}`;
    const about = { subject: owner.incarnation, operation: owner.operation, path: first?.path ?? "", traceId };
    const token = record?.tokens[0] ?? 0;
    await this.incidents.record({
      ...{ kind: "LOCK_BROKEN", message: token > 0 ? `${message} (fencing token ${token})` : message, ...about },
      ...(outcome && { outcome }),
    });
  }

  /** Records that a configured file, such as a certificate, has changed and is now unusable. `what` names the file. */
  fileRefused(what: string, problem: string): void {
    const effect = ["identityFile", "policyFile"].includes(what)
      ? "grants only what the file granted before and still has unchanged"
      : `keeps what it had read before${what === "tlsCertFile" ? ", apart from authorities that were removed" : ""}`;
    const message = `A changed file cannot be used, so the replica ${effect}. ${problem}`;
    // First close any incident about an earlier problem of this file, since its message is outdated.
    this.fileAccepted(what);
    this.incidents.open(`file ${what}`, { kind: "ACCESS", message });
  }

  fileAccepted(what: string): void {
    this.incidents.close(`file ${what}`);
  }

  auditFailed(): void {
    const message =
      "The audit trail cannot be written: entries wait in memory, and changes are refused when too many do.";
    this.incidents.open("audit", { kind: "VOLUME", message });
  }

  auditWritten(): void {
    this.incidents.close("audit");
  }

  /**
   * Opens an incident for a hanging volume. It stays in memory until the volume answers again and it can be written.
   */
  volumeSilent(): void {
    this.incidents.open("silent", { kind: "VOLUME", message: "The volume did not answer: calls were refused." }, false);
  }

  volumeAnswers(): void {
    this.incidents.close("silent");
  }

  private stageFailed(stage: StageName, operation: Operation, error: unknown): void {
    // If a stage after `lock` fails, the pipeline runs the stage `recover`, which rethrows the error. Ignore the stages
    // in between, so that each failure is counted once.
    if (stage !== "lock" && stage !== "recover") return;
    if (!(error instanceof SafeOperationError)) {
      this.allResolved &&= error instanceof Error && ["EarlierOutcome", "NotGroupedError"].includes(error.name);
      return;
    }
    if (error.outcome === "UNKNOWN" || error.reason === "INTERNAL") this.allResolved = false;
    if (error.reason === "REPLICA_DRAINING") this.aborted += 1;
    this.failed(error, operation.traceId);
    if (error.reason !== "LOCK_FENCED") return;
    const path = operation.intents[0]?.path ?? "";
    const about = { operation: operation.id, path, outcome: "NOT_COMMITTED" as const, traceId: operation.traceId };
    this.incidents.report({ kind: "OPERATION_FENCED", message: error.message, ...about }, operation.id);
  }

  private committed(operation: Operation, { record, unpublished }: Receipt): void {
    if (unpublished instanceof SafeOperationError) this.unpublished(operation.id, unpublished, operation.traceId);
    // A commit shows that the volume works again, so close the incidents about the volume. The exception is VOLUME_FULL
    // after a delete, since deletes succeed even on a full volume. If that incident were closed, the next failed write
    // would open a new one, whose file would use up the inode that the delete has freed (I20).
    for (const reason of Object.keys(VOLUME_REASONS))
      if (reason !== "VOLUME_FULL" || !isFreeing(operation)) this.incidents.close(reason);
    if (record?.operation !== operation.id) return;
    for (const { path, external, revision, isStoredAgain } of record.changes) {
      if (!external || isStoredAgain) continue;
      const what = external.deleted ? "removed" : "changed";
      this.incidents.report({
        kind: "EXTERNAL_CHANGE",
        message: `${path} had been ${what} from outside; that is kept as its revision ${revision - 1}.`,
        ...{ path, revision: revision - 1, operation: operation.id, outcome: "COMMITTED", traceId: operation.traceId },
      });
    }
  }
}

/**
 * Both errors say that a committed change could not be applied to some paths. The open incident names the first path of
 * `known`. It is outdated if `now` no longer lists that path, or has another remedy for it. If the path has only moved
 * within the list, the incident stays, because the order may differ with each retry.
 */
function isOutdatedBy(known: SafeOperationError, now: SafeOperationError): boolean {
  const before = known.cause;
  const after = now.cause;
  if (!(before instanceof UnpublishedError && after instanceof UnpublishedError)) return false;
  const [path] = before.paths;
  return path === after.paths[0] ? before.remedy !== after.remedy : !after.paths.includes(path);
}
