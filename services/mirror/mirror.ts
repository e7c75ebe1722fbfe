/** The mirror is a second copy of the history. Each upload "round" sends the new files, then a manifest (a "state"). */

import { once } from "node:events";
import { DrainingError } from "../errors/index.js";
import type { Manifest } from "../history/manifest/manifest.js";
import type { PackKey } from "../history/packs/keys.js";
import { abandoning } from "../model/async/waiting.js";
import type { DependencyReport } from "../model/dependency-report.js";
import { tracedBackground } from "../monitoring/telemetry/background-span.js";
import { isLivingRival, isOnDuty } from "../scheduler/duty.js";
import { currentTask, type Task } from "../scheduler/task.js";
import { waitInTask } from "../scheduler/waits.js";
import { isFull } from "../volume/reserve/reserve-use.js";
import type { MirrorDependencies, MirroredParts, MirrorLimits } from "./dependencies.js";
import { NoteFile, type ShipperNote } from "./duty.js";
import { Expiry, type ExpiryCounts, NOTHING_EXPIRED } from "./expiry.js";
import { isBroken } from "./files.js";
import { locationIdOf, MirrorRefusedError } from "./lineage.js";
import { MirrorReader } from "./reader.js";
import { Scrub } from "./scrub.js";
import { SelfRepair } from "./self-repair.js";
import { MirrorIncompleteError, Shipper } from "./shipper.js";
import { type MirrorStore, MirrorStoreError } from "./stores/store.js";
import { type MirrorEvent, MirrorVerification, type RepairActions } from "./verification.js";

const HOUR_MS = 3_600_000;
/** The first backoff after a failed round. It doubles, up to the normal interval. */
const RETRY_MS = 1_000;
/** After failures for this many times `mirrorMs`, a replica that can reach the mirror may take over. */
const HANDOVER_FACTOR = 3;
/**
 * The most upload attempts of `prune`. On a full mirror, `prune` deletes old data after each failed attempt. The new
 * state may then fit at the second attempt, and the audit trail at the third, once the previous state is deleted too.
 */
const PRUNE_ATTEMPTS_MAX = 3;

export interface MirrorListener extends DependencyReport {
  /** Called after a damaged or missing file of the volume was restored from the mirror. */
  fetched(place: string): void;
  /** Another program has damaged the mirror; the round repairs it. `what` completes the sentence "The mirror …". */
  harmed(what: string): void;
  warn(what: string, error: unknown): void;
}

export interface MirrorStatus extends Omit<ShipperNote, "takenMs" | "sinceMs"> {
  /** If the volume were lost now, at most the changes of the last `lagMs` would be lost. */
  readonly lagMs: number;
}

/**
 * One replica's handle on the mirror. One replica, the shipper, uploads the history in periodic rounds:
 *
 *     following ──the shipper is silent, or a caller waits──▶ shipping ──another replica has taken over──▶ following
 *
 *   following   Reads the shipper's status file (`note`) at each heartbeat. Still fetches packs for self-repair.
 *   shipping    Starts a round every `mirrorMs / 2`, runs expiry and scrubs, and reports lag and failures.
 */
export class Mirror {
  readonly url: string;
  readonly selfRepair: SelfRepair;
  private readonly dependencies: MirrorDependencies;
  private readonly shipper: Shipper;
  private readonly notes: NoteFile;
  private readonly expiry: Expiry;
  private readonly scrub: Scrub;
  private readonly closing = new AbortController();
  private note: ShipperNote;
  /** Set while this replica is the shipper, and aborted when it gives up that role. */
  private term: AbortController | undefined;
  private rounds: Promise<unknown> = Promise.resolve();
  /** The queued round, if any. All callers that arrive before it starts wait for this same round. */
  private next: Promise<void> | undefined;
  /** The number of running or queued rounds, and the number of callers that wait for a round. */
  private readonly busy = { rounds: 0, callers: 0 };
  /** The newest round that has begun. */
  private shipping: Task | undefined;
  private expiring: Promise<void> | undefined;
  private scrubbing: Promise<void> | undefined;
  /** By the monotonic clock: when the next round is due, and when a follower next tries a failing mirror. */
  private readonly dueMs = { round: 0, probe: 0 };
  private failures = 0;
  private isProblemLasting = false;
  private isLeaving = false;

  constructor(
    parts: MirroredParts & Pick<MirrorDependencies, "scheduleCatalog">,
    outside: { readonly store: MirrorStore; readonly keys: readonly PackKey[]; readonly volumeId: string },
    readonly limits: MirrorLimits,
    private readonly listener: MirrorListener,
  ) {
    const { store, keys, volumeId } = outside;
    const { incarnation } = parts;
    this.url = store.url;
    this.dependencies = {
      ...{ ...parts, limits, store, reader: new MirrorReader(store, keys) },
      sealer: { volumeId, keys, nextOperation: () => incarnation.nextOperation() },
      locationId: locationIdOf(store.url),
    };
    this.shipper = new Shipper(this.dependencies, {
      empty: () => {
        if (this.note.wholeMs === undefined) return;
        listener.harmed("has lost all its states");
        this.note = { ...this.note, wholeMs: undefined, stateMs: undefined, sinceMs: Date.now() };
      },
      harmed: (what) => listener.harmed(what),
      fetched: (place) => listener.fetched(place),
    });
    this.notes = new NoteFile(this.dependencies);
    this.expiry = new Expiry(this.dependencies);
    this.scrub = new Scrub(this.dependencies, {
      advanced: (progress) => Object.assign(this.note, progress),
      harmed: (what) => listener.harmed(what),
    });
    this.selfRepair = new SelfRepair(this.dependencies, (place) => listener.fetched(place));
    const nowMs = Date.now();
    this.note = { shipper: incarnation.id, takenMs: nowMs, sinceMs: nowMs, expiryMs: nowMs, pendingBytes: 0 };
    parts.history.packWanted.subscribe((name, signal) => this.selfRepair.fetch(name, signal));
    parts.archive.suspected.subscribe((name) => this.selfRepair.suspect(name));
  }

  get sentBytes(): number {
    return this.shipper.sentBytes;
  }

  /** How far the mirror is behind the volume, based on the status that the last `poll` has read. */
  get lagMs(): number {
    return Math.max(0, Date.now() - (this.note.wholeMs ?? this.note.sinceMs));
  }

  /** The time by which data that is removed from the volume now will have expired from a working mirror. */
  get leaveMs(): number {
    return Date.now() + this.limits.mirrorMs + this.limits.mirrorKeepMs + this.expiryEveryMs;
  }

  async status(): Promise<MirrorStatus> {
    await this.follow();
    const own = this.term && { pendingBytes: this.shipper.pendingBytes, problem: this.problem };
    return { ...this.note, ...own, lagMs: this.lagMs };
  }

  /** The shipper's current problem. Waiting for another replica counts as a problem after `incarnationDeadMs`. */
  private get problem(): string | undefined {
    const awaited = this.shipping?.obstacle;
    if (!awaited?.incarnation || performance.now() - awaited.sinceMs < this.limits.incarnationDeadMs)
      return this.note.problem;
    return `The mirror waits for the replica ${awaited.incarnation} to end its changes under way, or its snapshot.`;
  }

  /** Call this at each heartbeat. It elects the shipper, and starts a round in the background if one is due. */
  async poll(): Promise<void> {
    const found = await this.notes.read();
    const isHeld = await isLivingRival(this.dependencies, found?.shipper);
    if (this.term && isHeld && this.busy.callers === 0 && !this.isLeaving) this.resign();
    if (!this.term) {
      this.note = found ?? this.note;
      if (isHeld && !(await this.doesBetter())) return;
      if (!this.term && !(await this.takeDuty())) return;
      this.takeOver();
    }
    if (this.busy.rounds === 0 && performance.now() >= this.dueMs.round) this.round().catch(() => undefined);
    this.report();
    const { pendingBytes } = this.shipper;
    if (found?.shipper !== this.note.shipper || found.pendingBytes !== pendingBytes) await this.publish({});
  }

  /** Resolves when all changes acknowledged before the call are in the mirror. Rejects if the round fails. */
  async wait(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.busy.callers += 1;
    try {
      if (!this.term) {
        await this.follow();
        await this.takeDuty();
        this.takeOver();
      }
      await waitInTask("shipping", () => abandoning(this.round(), signal));
    } finally {
      this.busy.callers -= 1;
    }
  }

  /** The last round of a replica that drains. Unlike `wait`, it leaves another shipper in office: rounds may overlap. */
  async shipLast(): Promise<void> {
    this.isLeaving = true;
    await this.follow();
    this.takeOver();
    await this.round();
  }

  /** Ships the present state, and removes all earlier ones at once. */
  async prune(signal: AbortSignal): Promise<ExpiryCounts> {
    const { archive, store } = this.dependencies;
    const beganMs = Date.now();
    let total = NOTHING_EXPIRED;
    const remove = async (present?: Manifest): Promise<void> => {
      const { states, files, sizeBytes } = await this.expiry.removeStates(Number.POSITIVE_INFINITY, signal, present);
      await store.removeDrafts(beganMs, signal);
      total = { states: total.states + states, files: total.files + files, sizeBytes: total.sizeBytes + sizeBytes };
    };
    for (let attempt = 1; ; attempt++)
      try {
        await this.wait(signal);
        break;
      } catch (error) {
        if (!(error instanceof MirrorStoreError) && !isFull(error)) throw error;
        if (attempt === PRUNE_ATTEMPTS_MAX) throw this.unpruned(error as Error);
        // The mirror may be full, so remove old states before retrying. First check that the mirror is this volume's.
        await this.shipper.lineage.newest(undefined, signal);
        const { name, manifest } = await archive.manifests.durable();
        // The removal below deletes files of earlier manifests, so no round may still be uploading one. Wait for this
        // replica's rounds to end. Then `recordIntent` writes a file that makes such rounds of other replicas stop.
        await abandoning(this.rounds, signal);
        const isOffered = await this.shipper.lineage.recordIntent(name).then(
          () => true,
          (cause: unknown) => (isFull(cause) ? false : Promise.reject(cause)),
        );
        await remove(isOffered ? manifest : undefined);
        await store.keepSpare?.(0, signal);
      }
    await remove();
    return total;
  }

  /** Verifies the mirror's files. Unless this is a dry run, the damaged files are uploaded again. */
  async *verify(wanted: { allStates: boolean; dryRun: boolean }, signal: AbortSignal): AsyncGenerator<MirrorEvent> {
    // Fails if the mirror belongs to another volume: even if intact, it does not protect this one.
    await this.shipper.lineage.newest(undefined, signal);
    const run = new MirrorVerification(
      this.dependencies,
      wanted.dryRun ? undefined : this.repairActions(signal),
      signal,
    );
    yield* run.run(await this.dependencies.reader.names(signal), wanted.allStates);
  }

  /** Waits for `signal`, then aborts the running work and closes the store. Another replica takes over. */
  async closeAt(signal: AbortSignal): Promise<void> {
    if (!signal.aborted) await once(signal, "abort");
    this.closing.abort(new DrainingError());
    await Promise.allSettled([this.rounds, this.expiring, this.scrubbing]);
    this.dependencies.store.close();
  }

  /** Builds the error for a failed prune. It warns that the mirror may still have purged data (I22). */
  private unpruned(error: Error): MirrorStoreError {
    if (!(error instanceof MirrorStoreError)) {
      const why =
        "the volume is too full to pack its latest changes, also with its reserve. The earlier states are gone, but the last whole one stays, with all that was purged since. Make room on the volume, and prune again";
      return new MirrorStoreError(this.url, "cleaned", why, error);
    }
    const mebibytes = Math.max(1, Math.ceil(this.shipper.pendingBytes / 2 ** 20));
    const why = `${error.why.replace(/\.$/, "")}. Its last whole state stays, with all that was purged since: nothing else could rebuild the volume. The next state needs about ${mebibytes} MiB beside it. If the mirror is full, free that much and prune again; or set a new mirrorUrl, and delete this mirror after \`safefile mirror wait\``;
    return new MirrorStoreError(this.url, "cleaned", why, error);
  }

  private get expiryEveryMs(): number {
    const { mirrorMs, mirrorKeepMs } = this.limits;
    return Math.min(HOUR_MS, Math.max(mirrorMs, mirrorKeepMs / 8));
  }

  private async follow(): Promise<void> {
    const found = this.term ? undefined : await this.notes.read();
    // Check `term` again: if this replica became the shipper during the read, its own status is newer than the file's.
    if (found && !this.term) this.note = found;
  }

  private taken(): ShipperNote {
    return { ...this.note, shipper: this.dependencies.incarnation.id, takenMs: Date.now() };
  }

  /**
   * Makes this replica the shipper, even if the current one is alive. If the status file cannot be written, as on a
   * full volume, the oldest replica is elected. Returns whether this replica is elected.
   */
  private async takeDuty(): Promise<boolean> {
    await this.notes.clean();
    return await isOnDuty(this.dependencies, { holder: undefined, take: () => this.notes.write(this.taken()) });
  }

  private takeOver(): void {
    if (this.term) return;
    this.term = new AbortController();
    this.note = this.taken();
    this.shipper.forget();
    this.dueMs.round = 0;
  }

  private resign(): void {
    this.term?.abort();
    this.term = undefined;
    this.failures = 0;
    this.listener.works("mirror");
  }

  /** Whether to take over: the shipper has been failing for long, and this replica can reach the mirror. */
  private async doesBetter(): Promise<boolean> {
    const { problem, isRefused, takenMs } = this.note;
    const waitMs = HANDOVER_FACTOR * this.limits.mirrorMs;
    const isStuck = problem && !isRefused && Math.min(this.lagMs, Date.now() - takenMs) > waitMs;
    if (!isStuck || performance.now() < this.dueMs.probe) return false;
    this.dueMs.probe = performance.now() + waitMs;
    const signal = AbortSignal.any([this.closing.signal, AbortSignal.timeout(this.limits.mirrorMs / 2)]);
    // Test the connection with a cheap listing: no state sorts after this key, so the result is empty.
    return await this.dependencies.reader.names(signal, "manifests/~").then(Boolean, () => false);
  }

  private round(): Promise<void> {
    if (this.next) return this.next;
    this.busy.rounds += 1;
    this.next = this.rounds.then(() => {
      this.next = undefined;
      return this.dependencies.scheduler.start("shipping", () => tracedBackground("mirror", () => this.ship()));
    });
    this.rounds = this.next.catch(() => undefined).then(() => (this.busy.rounds -= 1));
    return this.next;
  }

  private async ship(): Promise<void> {
    const { shipper, limits } = this;
    const signal = AbortSignal.any([this.closing.signal, this.term?.signal ?? AbortSignal.abort()]);
    signal.throwIfAborted();
    this.shipping = currentTask();
    this.dueMs.round = performance.now() + limits.mirrorMs / 2;
    const isExpiryDue = !this.expiring && Math.abs(Date.now() - this.note.expiryMs) >= this.expiryEveryMs;
    // `forget` drops the cached listing of the mirror, which a failed upload or another program may have made stale.
    const hasFailed = this.failures > 0 && !this.isProblemLasting;
    if (this.busy.callers > 0 || isExpiryDue || hasFailed) shipper.forget();
    try {
      const wholeMs = await shipper.ship(signal, this.busy.callers > 0);
      this.failures = 0;
      await this.publish({ wholeMs, problem: undefined, isRefused: undefined });
      this.scrubIfDue(signal);
    } catch (error) {
      signal.throwIfAborted();
      const isRefused = error instanceof MirrorRefusedError;
      this.isProblemLasting = isRefused || error instanceof MirrorIncompleteError;
      if (!this.isProblemLasting)
        this.dueMs.round = Math.min(this.dueMs.round, performance.now() + RETRY_MS * 2 ** this.failures);
      if (this.failures++ === 0) this.listener.warn("shipping to the mirror failed; it is tried again", error);
      await this.publish({ problem: mirrorProblemOf(error), isRefused });
      throw error;
    } finally {
      if (!signal.aborted) this.report();
      // Run expiry after a failed round too, because the round may have failed for lack of space in the mirror.
      if (!signal.aborted && isExpiryDue && !this.note.isRefused && !this.isLeaving)
        this.expiring = this.dependencies.scheduler.start("expiry of the mirror", () =>
          tracedBackground("mirror expiry", () => this.expire(signal)),
        );
    }
  }

  /** Runs expiry. A failure opens no incident: the mirror only grows, and its owner may forbid deletes on purpose. */
  private async expire(signal: AbortSignal): Promise<void> {
    const expiryMs = Date.now();
    // A failed round may not have checked that the mirror belongs to this volume, so check before deleting anything.
    const accepted = this.failures > 0 ? this.shipper.lineage.newest(undefined, signal) : Promise.resolve();
    const expiryProblem = await accepted.then(() => this.expiry.run(signal)).then(() => undefined, mirrorProblemOf);
    if (expiryProblem && !signal.aborted) this.listener.warn("the mirror keeps what has expired", expiryProblem);
    if (!signal.aborted) await this.publish({ expiryMs, expiryProblem });
    this.expiring = undefined;
  }

  /** Only a round that has succeeded calls this, so the mirror is this volume's. */
  private scrubIfDue(signal: AbortSignal): void {
    if (this.scrubbing || this.isLeaving || signal.aborted || !this.scrub.isDue(this.note)) return;
    const run = () => this.scrub.run(this.note.scrubbedKey ?? "", this.repairActions(signal), signal);
    this.scrubbing = this.dependencies.scheduler
      .start("scrub of the mirror", () => tracedBackground("mirror scrub", run))
      .catch((error: unknown) => {
        if (!signal.aborted) this.listener.warn("the mirror cannot be read back; it is tried again", error);
      })
      .finally(() => (this.scrubbing = undefined));
  }

  private async publish(changes: Partial<ShipperNote>): Promise<void> {
    const { pendingBytes, newest } = this.shipper;
    this.note = { ...this.note, ...changes, pendingBytes, ...(newest && { stateMs: newest.name.timeMs }) };
    // Do not overwrite the status file of a replica that has taken over. The exception is a caller in `wait`, for whom
    // this replica keeps the shipper's role.
    if (
      this.term &&
      (this.busy.callers > 0 || !(await isLivingRival(this.dependencies, (await this.notes.read())?.shipper)))
    )
      await this.notes.write(this.note);
  }

  private report(): void {
    const { mirrorMs } = this.limits;
    const { problem } = this;
    const { takenMs } = this.note;
    // A new shipper gets a grace period for its first round, as after a restart of all replicas.
    const isLate = this.lagMs > mirrorMs && Date.now() - takenMs > mirrorMs / 2;
    const slow = `The mirror ${this.url} lags by more than mirrorMs. \`safefile mirror status\` shows what is left to send.`;
    if (isLate || (this.failures > 0 && this.isProblemLasting))
      this.listener.failed("mirror", `${problem ?? slow} Changes go on, and the newest have no second copy.`);
    else this.listener.works("mirror");
  }

  private repairActions(signal: AbortSignal): RepairActions {
    const { shipper } = this;
    return {
      file: (file) =>
        shipper.send(file, signal).then(
          () => true,
          (error: unknown) => (isBroken(error) ? false : Promise.reject(error)),
        ),
      list: (pack, files) => shipper.sendList(pack, files, signal).then(() => true),
      newest: async () => {
        await this.wait(signal);
        return true;
      },
      segment: (place, sizeBytes) => shipper.audit.resend(place, sizeBytes, signal),
    };
  }
}

/** Describes a mirror error in one sentence for an operator. */
export function mirrorProblemOf(error: unknown): string {
  const isWorded = [MirrorStoreError, MirrorRefusedError, MirrorIncompleteError].some((type) => error instanceof type);
  const message = error instanceof Error ? error.message : String(error);
  return isWorded ? message : `The mirror cannot be brought up to date: ${message.replace(/\.$/, "")}.`;
}
