/**
 * The programs of the commit protocol: what replicas do, call by call. docs/internals/commit-protocol.md explains the
 * same rules.
 */
import * as call from "./calls.js";
import { type Baton, isFinished, isWaiting, type Program } from "./calls.js";
import type { Plant } from "./plants.js";
import { readHistory } from "./replay.js";
import { type Change, incarnationOf, type Kind, type Operation, type Path, type RecordEntry } from "./state.js";

/** What an operation should do. */
export interface Spec {
  readonly operation: Operation;
  readonly changes: Readonly<Record<Path, Kind>>;
  readonly request?: string;
  /** The caller leaves once the record is in the journal, so the operation tries to stop itself. */
  readonly isCancelled?: boolean;
  /** For a single path: the operation keeps its baton, and this one of the same replica takes it from there. */
  readonly next?: Spec;
  /** For a single write: the earlier changes of its group, which have no staged names. */
  readonly followers?: readonly Operation[];
  /** For several paths: those that refuse their publication to this operation, and so begin to wait. */
  readonly obstructed?: readonly Path[];
  /** For a move without a second name: the target of the deleted path. */
  readonly movesTo?: Path;
  /** The change names a client lock, which covers none of its paths. */
  readonly namesLock?: boolean;
}

/** Thrown when an operation cannot go on. It then stops itself and answers NOT_COMMITTED, if it still can. */
class GivenUp extends Error {}

/** Operations of a replay end in `r`. Another replica repeats an unfinished one instead of resolving it. */
export const isRedo = (operation: Operation): boolean => operation.endsWith("r");

const TRIES = 3;
const leaf = (operation: Operation, path: Path): string => `${call.committed(operation)}/${path}`;

export class Replica {
  constructor(private readonly plant: Plant | undefined) {}

  private has(plant: Plant): boolean {
    return this.plant === plant;
  }

  /** One change of one or several paths, from its staged name to its answer. */
  *change(spec: Spec, kept?: Baton): Program {
    const { operation, request, followers = [] } = spec;
    let record: readonly Change[] | undefined;
    const marker = call.marker(operation, Object.keys(spec.changes).sort()[0] as Path);
    try {
      if (spec.namesLock && !this.has("marker after the check")) yield* call.create(marker, "file");
      if (spec.namesLock && this.has("lock checked early")) yield* this.checkLock();
      if (!this.has("staged late")) yield* this.stage(spec);
      if (request && this.has("request looked up early")) yield* this.refuseRepeat(request);
      const changes: Change[] = [];
      for (const [path, kind] of Object.entries(spec.changes).sort()) {
        const { epoch, last } = yield* this.take(operation, path, kept);
        changes.push({ path, kind, epoch, base: last, ...(kind === "delete" && spec.movesTo && { to: spec.movesTo }) });
      }
      if (this.has("staged late")) yield* this.stage(spec);
      if (spec.namesLock && !this.has("lock checked early")) yield* this.checkLock();
      if (spec.namesLock && this.has("marker after the check")) yield* call.create(marker, "file");
      for (const change of changes) yield* this.findBase(spec, change);
      if (this.has("answer first")) yield* call.answer(operation, "COMMITTED");
      if (!this.has("publish first")) {
        yield* this.journal(spec, changes);
        record = changes;
      }
      if (spec.isCancelled) throw new GivenUp();
      if (!(yield* this.decide(spec, changes))) return;
      if (this.has("publish first")) yield* this.journal(spec, changes);
      for (const each of [...followers, operation]) yield* call.answer(each, "COMMITTED");
      yield* this.finishOwn(spec, changes);
    } catch (error) {
      if (!(error instanceof GivenUp)) throw error;
      yield* this.stop(spec, record);
    }
    if (spec.namesLock) yield* call.unlink(marker);
  }

  private *checkLock(): Program {
    if (!(yield* call.exists(call.LOCK_FILE))) throw new GivenUp();
  }

  /** The records of a group become durable one by one, since a kill or a power cut may tear their flush. */
  private *journal({ operation, request, followers }: Spec, changes: readonly Change[]): Program {
    const by = incarnationOf(operation);
    if (!followers) return yield* call.journal({ by, record: operation, changes, request });
    let [change] = changes as [Change];
    for (const [place, record] of [...followers, operation].entries()) {
      yield* call.journal({ by, record, changes: [{ ...change, place }], request: undefined, leader: operation });
      change = { ...change, base: record };
    }
  }

  /** Makes the aborts of a group, or of one operation, durable. They, too, may be torn. */
  private *abort(by: string, group: readonly Operation[]): Program {
    for (const abort of this.has("aborts oldest first") ? group : group.toReversed())
      yield* call.journal({ by, abort });
  }

  private asDirectory({ changes }: Spec): boolean {
    const kinds = Object.values(changes);
    return kinds.length > 1 || kinds[0] === "delete";
  }

  private *stage(spec: Spec): Program {
    const { operation, changes } = spec;
    const name = call.staged(operation);
    if (!this.asDirectory(spec)) {
      if (!(yield* call.create(name, operation))) throw new GivenUp();
      return;
    }
    if (!(yield* call.create(name, "directory"))) throw new GivenUp();
    for (const [path, kind] of Object.entries(changes))
      if (kind !== "look") yield* call.create(`${name}/${path}`, kind === "delete" ? "directory" : operation);
  }

  /** Takes the baton of a path. Resolves its owner first if that has not finished. */
  private *take(operation: Operation, path: Path, kept: Baton | undefined): Program<Baton> {
    if (kept) {
      const next = { epoch: kept.epoch + 1, owner: operation, last: kept.owner };
      const isTaken = yield* call.moveBaton(path, kept, next);
      yield* call.settleInMemory(kept.owner);
      if (isTaken) return next;
    }
    for (let attempt = 0; attempt < TRIES; attempt++) {
      const seen = yield* call.look(path);
      if (!seen) {
        yield* this.giveBirth(operation, path);
        continue;
      }
      if (!isFinished(seen) && isRedo(seen.owner) && !isWaiting(seen)) throw new GivenUp();
      const last = yield* this.lastAfter(seen, path);
      const next = { epoch: seen.epoch + 1, owner: operation, last };
      if (yield* call.moveBaton(path, seen, next)) return next;
    }
    throw new GivenUp();
  }

  private *giveBirth(operation: Operation, path: Path): Program {
    const single = `births/${operation}.${path}`;
    yield* call.create(single, "file");
    if (!(yield* call.announceBirth(path, single))) yield* call.unlink(single);
    yield* call.createFirst(path);
  }

  private *lastAfter(seen: Baton, path: Path): Program<Operation> {
    if (isWaiting(seen)) {
      if (!this.has("waiting baton taken unpublished")) yield* this.finish(seen.last, path);
      if (!this.has("waiting baton taken without a sync")) yield* call.syncNames();
      return seen.last;
    }
    if (isFinished(seen) || (yield* this.resolve(seen.owner, path)) !== "COMMITTED") return seen.last;
    const change = (yield* call.changesOf(seen.owner)).find((each) => each.path === path);
    return change?.kind === "look" ? seen.last : seen.owner;
  }

  /**
   * Resolves another replica's operation. Both sides rename the same staged name, so it either commits or is stopped.
   */
  *resolve(operation: Operation, path: Path): Program<"COMMITTED" | "STOPPED" | "CLOSED"> {
    if (this.has("no fence")) return "STOPPED";
    const outcome = yield* this.fence(operation);
    if (outcome === "COMMITTED" && !this.has("no finish")) yield* this.finish(operation, path);
    return outcome;
  }

  *fence(operation: Operation): Program<"COMMITTED" | "STOPPED" | "CLOSED"> {
    const name = call.fenced(operation);
    yield* call.rename(call.staged(operation), name);
    const links = yield* call.links(name);
    if (links === 1 || (links === 2 && this.has("no look for links"))) return "STOPPED";
    if (links === 2) {
      yield* call.unlink(name);
      return "COMMITTED";
    }
    if (yield* call.exists(call.closed(incarnationOf(operation)))) return "CLOSED";
    return (yield* call.hasRecord(operation)) ? "COMMITTED" : "STOPPED";
  }

  /**
   * Publishes what is left of a committed operation on one path. Each source name exists once, so any replica may do
   * this.
   */
  *finish(operation: Operation, path: Path): Program {
    const name = leaf(operation, path);
    const changes = yield* call.changesOf(operation);
    const change = changes.find((each) => each.path === path);
    const source = changes.find(({ to }) => to === path);
    if (source && !this.has("target free before its file has followed")) yield* this.finish(operation, source.path);
    else if (change?.kind === "delete") {
      const { to } = change;
      if (to) yield* call.rename(leaf(operation, to), call.live(to));
      yield* call.rename(call.live(path), `${name}/gone`);
      if (to && (yield* call.holds(to, operation))) yield* call.follow(operation, `${name}/gone`, to);
      yield* call.unlink(`${name}/gone`);
      yield* call.removeDirectory(name);
    } else yield* call.rename(name, call.live(path));
  }

  private *findBase({ operation, request }: Spec, { path, kind, base }: Change): Program {
    if (!(yield* call.holds(path, base))) {
      if (yield* call.exists(call.staged(operation)))
        yield* call.fail(`I4: ${operation} takes what ${path} holds for a change from outside, over ${base}`);
      throw new GivenUp();
    }
    const isThere = yield* call.isFile(path, base);
    if (isThere ? kind === "create" : kind === "delete") throw new GivenUp();
    if (request && !this.has("request looked up early") && (yield* call.wasMade(path, base, request)))
      throw new GivenUp();
  }

  /** Passes the commit point. False when this incarnation was declared dead, so that it cannot know the outcome. */
  private *decide(spec: Spec, changes: readonly Change[]): Program<boolean> {
    const { operation, request } = spec;
    const [only] = changes as [Change];
    const isDone = this.asDirectory(spec)
      ? yield* call.commit(operation, changes, request)
      : only.kind === "create"
        ? yield* call.link(operation, only, request)
        : yield* call.publish(operation, only, request);
    if (isDone) return true;
    if (only.kind === "create" && (yield* call.exists(call.staged(operation)))) throw new GivenUp();
    if (yield* call.exists(call.fenced(operation))) throw new GivenUp();
    return false;
  }

  private *finishOwn({ operation, changes: asked, next, obstructed = [] }: Spec, changes: readonly Change[]): Program {
    if (next) {
      const [{ epoch, base }] = changes as [Change];
      return yield* this.change(next, { epoch, owner: operation, last: base });
    }
    if (this.asDirectory({ operation, changes: asked })) {
      yield* this.publish(operation, changes, obstructed);
      yield* call.removeDirectory(call.committed(operation));
    } else if (changes[0]?.kind === "create") yield* call.unlink(call.staged(operation));
    for (const { path, kind, epoch, base } of changes) {
      if (obstructed.includes(path)) continue;
      const last = kind === "look" ? base : operation;
      yield* call.moveBaton(path, { epoch, owner: operation, last: base }, { epoch, owner: last, last });
    }
    yield* call.settleInMemory(operation);
  }

  /** Publishes a committed operation as far as it can. The batons of the `obstructed` paths then say that they wait. */
  private *publish(operation: Operation, changes: readonly Change[], obstructed: readonly Path[]): Program {
    for (const { path, kind } of changes)
      if (kind !== "look" && !obstructed.includes(path)) yield* this.finish(operation, path);
    for (const path of obstructed) {
      const seen = yield* call.look(path);
      if (seen?.owner !== operation || isFinished(seen)) continue;
      const owner = this.has("no waiting baton") ? operation : `${operation}r`;
      yield* call.moveBaton(path, seen, { epoch: seen.epoch + 1, owner, last: operation });
    }
  }

  /**
   * The background work of any replica, once the obstacle is gone: publishes a path that waits, and finishes its baton.
   */
  *retry(path: Path): Program {
    const seen = yield* call.look(path);
    if (!seen || !isWaiting(seen)) return;
    yield* this.finish(seen.last, path);
    if (!this.has("waiting ends without a sync")) yield* call.syncNames();
    yield* call.moveBaton(path, seen, { ...seen, owner: seen.last });
  }

  /** Stops an own operation: first the fence, then a durable abort record, then the answer. */
  private *stop({ operation, followers = [] }: Spec, record: readonly Change[] | undefined): Program {
    yield* call.rename(call.staged(operation), call.fenced(operation));
    if ((yield* call.links(call.fenced(operation))) !== 1) return;
    if (record && !this.has("no abort")) yield* this.abort(incarnationOf(operation), [...followers, operation]);
    for (const { path, epoch, base } of record ?? [])
      yield* call.moveBaton(path, { epoch, owner: operation, last: base }, { epoch, owner: base, last: base });
    for (const each of [...followers, operation]) yield* call.answer(each, "NOT_COMMITTED");
    yield* call.settleInMemory(operation);
  }

  private *refuseRepeat(request: string): Program {
    if (yield* call.isKnown(request)) throw new GivenUp();
  }

  /**
   * The survivor `by` ends the incarnation `dead`, which may only be slow. It cannot publish the `obstructed` paths.
   */
  *end(by: string, dead: string, obstructed: readonly Path[] = []): Program {
    const staging = call.stagingOf(dead);
    if (this.has("renamed directory")) yield* call.rename(staging, `fenced/${dead}`);
    for (let attempt = 0; attempt < TRIES; attempt++) {
      for (const operation of yield* call.list(staging)) yield* this.fence(operation);
      if (yield* call.removeDirectory(staging)) break;
    }
    if (yield* call.exists(staging)) return;
    yield* this.finishCommitted(dead, obstructed);
    const { records, length } = yield* call.readJournal(dead);
    const deciderOf = ({ record, leader }: RecordEntry) => leader ?? record;
    for (const [decider, entries] of Map.groupBy(records, deciderOf)) {
      // The leader of the group commit gets an abort even if it has no record yet.
      const group = [...new Set([...entries.map(({ record }) => record), decider])];
      const isStopped = (yield* this.fence(decider)) === "STOPPED";
      if (isStopped) yield* this.abort(by, group);
      for (const each of isStopped ? group : []) yield* call.answer(each, "NOT_COMMITTED");
      for (const { path } of entries[0]?.changes ?? []) yield* this.passOn(path, decider);
    }
    yield* call.syncNames();
    yield* call.checkpoint(dead, length, this.has("checkpoint forgets aborts"));
    yield* call.create(call.closed(dead), "file");
    yield* this.forget(dead);
  }

  /** Publishes all changes that operations of `incarnation` have committed and not published yet. */
  *finishCommitted(incarnation: string, obstructed: readonly Path[] = []): Program {
    for (const operation of yield* call.list("committed")) {
      if (incarnationOf(operation) !== incarnation) continue;
      yield* this.publish(operation, yield* call.changesOf(operation), obstructed);
    }
  }

  private *passOn(path: Path, operation: Operation): Program {
    for (let attempt = 0; attempt < TRIES; attempt++) {
      const seen = yield* call.look(path);
      if (!seen || seen.owner !== operation || isFinished(seen)) return;
      const last = yield* this.lastAfter(seen, path);
      if (yield* call.moveBaton(path, seen, { ...seen, owner: last, last })) return;
    }
  }

  /** Removes the fenced names of a closed incarnation. */
  *forget(incarnation: string): Program {
    if (!this.has("forgotten fences") && !(yield* call.exists(call.closed(incarnation)))) return;
    for (const name of yield* call.list("fenced"))
      if (incarnationOf(name) === incarnation) yield* call.removeTree(call.fenced(name));
  }

  /** Takes a client lock on a path: raises the epoch of its baton, which is the fencing token. */
  *raise(by: Operation, path: Path): Program {
    for (let attempt = 0; attempt < TRIES; attempt++) {
      const seen = yield* call.look(path);
      if (!seen) {
        yield* this.giveBirth(by, path);
        continue;
      }
      const last = this.has("token without settling") ? seen.last : yield* this.lastAfter(seen, path);
      const next = { epoch: seen.epoch + 1, owner: last, last };
      if (!(yield* call.moveBaton(path, seen, next))) continue;
      if (!this.has("token without a sync")) yield* call.syncNames();
      yield* call.giveToken(path, next.epoch);
      return;
    }
  }

  /**
   * Grants the client lock to its next holder, after it has expired or was released. `dependents` are for the check
   * only: the grant finds them by their markers.
   */
  *grant(dependents: readonly Operation[]): Program {
    const early = this.has("markers listed early") ? yield* call.list("dependents") : undefined;
    const hasEnded = yield* call.unlink(call.LOCK_FILE);
    const isSkipped = this.has("no look for markers") || (!hasEnded && this.has("markers only after an expiry"));
    for (const name of isSkipped ? [] : (early ?? (yield* call.list("dependents")))) {
      const [operation, path] = name.split(".") as [Operation, Path];
      if (this.has("marker removed first")) yield* call.unlink(call.marker(operation, path));
      yield* this.stopDependent(operation, path);
      yield* call.unlink(call.marker(operation, path));
    }
    yield* call.passLockOn(dependents);
  }

  /** Stops or publishes an operation. The baton of one path tells a replay that a stopped one has not committed. */
  private *stopDependent(operation: Operation, path: Path): Program {
    const seen = yield* call.look(path);
    const outcome = yield* this.fence(operation);
    if (outcome === "COMMITTED" && !this.has("dependent left unpublished"))
      yield* this.publish(operation, yield* call.changesOf(operation), []);
    if (outcome !== "STOPPED") return;
    if (seen?.owner === operation && !isFinished(seen) && !this.has("dependent keeps its baton"))
      yield* call.moveBaton(path, seen, { ...seen, owner: seen.last });
    if (!this.has("dependent stopped without a sync")) yield* call.syncNames();
  }

  /**
   * Writes a checkpoint: up to there every operation in the journal is finished or aborted, so a replay need not read
   * it.
   */
  *checkpoint(incarnation: string): Program {
    const upTo = yield* call.resolvedUpTo(incarnation, this.has("checkpoint of what is open"));
    if (!this.has("checkpoint without a sync")) yield* call.syncNames();
    yield* call.checkpoint(incarnation, upTo, this.has("checkpoint forgets aborts"));
  }

  /**
   * One path of a replay after a power cut: gives it the live file and the baton of its head, while other replicas may
   * do the same.
   */
  *redo(operation: Operation, path: Path, isAfter: (operation: Operation) => boolean): Program {
    const known = yield* readHistory(path, this.plant);
    for (let attempt = 0; attempt < TRIES; attempt++) {
      const seen = yield* call.look(path);
      if (!seen || isAfter(seen.owner) || isAfter(seen.last)) return;
      const { head } = known;
      const isLive = yield* call.holds(path, head);
      if (isLive && isFinished(seen) && seen.last === head && seen.epoch >= known.epoch) return;
      // Another replica that redoes this path must be stopped before its baton is moved. Otherwise it would publish
      // later.
      if (!isFinished(seen)) yield* call.rename(call.staged(seen.owner), call.fenced(seen.owner));
      const settled = { epoch: Math.max(seen.epoch, known.epoch) + 1, owner: head, last: head };
      if (isLive) {
        if (yield* call.moveBaton(path, seen, settled)) return;
        continue;
      }
      const own = `${operation}${attempt}r`;
      yield* call.create(call.staged(own), head);
      const taken = { ...settled, owner: own, last: seen.last };
      if (!(yield* call.moveBaton(path, seen, taken))) continue;
      if (!(yield* call.rename(call.staged(own), call.live(path)))) continue;
      if (yield* call.moveBaton(path, taken, settled)) return;
    }
  }
}
