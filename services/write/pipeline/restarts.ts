/**
 * A change that has failed without committing may begin again, as a new operation with the same request id. `RESTARTS`
 * has every cause of that, with its remedy and its bound.
 */
import {
  ChangedMeanwhileError,
  DeltaBaseRemovedError,
  IndexUnavailableError,
  LockEndedError,
  LockLostError,
  LockSupersededError,
  OpenForWritingError,
  SafeOperationError,
  VolumeUnavailableError,
} from "../../errors/index.js";
import type { ClientLocks } from "../../locks/client-locks/client-locks.js";
import { pause } from "../../model/async/waiting.js";
import { DISTURBANCES_MAX, FENCING_LOCKS_MAX, type Intent, isShortLived } from "../../model/operation-request.js";
import { isRefusedByMove } from "../../redis/moves.js";
import { NotGroupedError } from "../../storage/protocol/not-grouped.js";
import { RECLAIMS_MAX, type Reclaimer } from "../../volume/reserve/reclaimer.js";
import type { Reserve } from "../../volume/reserve/reserve.js";
import { isFull, mayUseReserve } from "../../volume/reserve/reserve-use.js";
import { codeOf, type Volume } from "../../volume/volume.js";
import type { Contents } from "./contents.js";
import { beginsAgain, DisturbedError, disturbancesOf, isUpload, RestlessError } from "./disturbances.js";
import { type AppendWay, firstWayOf, intentOfWay } from "./in-place/append-way.js";
import { RestartAppend } from "./in-place/restart-append.js";
import { LinkMetError } from "./link-met.js";
import { isFreeing, type Submission } from "./submission.js";
import { isLoneAppend } from "./writers.js";

/** What the remedies work with. */
export interface RestartParts {
  readonly volume: Pick<Volume, "hidesWriters">;
  readonly reserve: Pick<Reserve, "isShort">;
  readonly reclaimer: Pick<Reclaimer, "removals" | "reclaim">;
  readonly contents: Contents | undefined;
  readonly clientLocks: Pick<ClientLocks, "unreleased">;
  /** Compacts the journals, which frees the space that deletes have taken from the reserve. */
  compact(): Promise<void>;
}

/** How a change is run this time. */
export interface Attempt {
  readonly wanted: Submission;
  /** The causes for which the change has begun again so far. */
  readonly restarts: readonly Cause[];
  /** `Reclaimer.removals` when the attempt began. */
  readonly removals: number;
  /** The change joins no group commit. */
  readonly isAlone?: boolean;
  /** A large transaction replaces the files that other programs keep changing. */
  readonly isForced?: boolean;
  /** A delete may use the space that is set aside to keep a full volume usable (I20). */
  readonly usesReserve?: boolean;
  /** Set for an append that is to go in place. */
  readonly append?: AppendWay;
}

interface Failure extends Attempt {
  readonly error: unknown;
}

interface Restart {
  applies(failure: Failure, parts: RestartParts): boolean;
  /** What the next attempt does differently, or undefined to give up. `times` counts the row's earlier restarts. */
  remedy(failure: Failure, parts: RestartParts, times: number): Remedy | Promise<Remedy>;
  readonly timesMax: number;
  /** The error after `timesMax` restarts, if it is not that of the last attempt. */
  spent?(failure: Failure): Error;
  /** The failed operation has put its uploads back. In all other cases it has consumed them, and is the last. */
  readonly keepsUploads?: true;
}

type Remedy = Partial<Attempt> | undefined;

type Cause =
  | "left its group"
  | "disturbed"
  | "tree disturbed"
  | "delta base removed"
  | "index moved"
  | "replacing is unsafe"
  | "append goes another way"
  | "log rotated"
  | "no space to delete"
  | "reserve used up"
  | "no space"
  | "link met"
  | "lease ran out"
  | "lock released";

/** The pauses after which an append begins again that may have failed by a rotation. */
const ROTATION_PAUSES_MS = [0, 10, 100];

/** The first row counts that applies and has not reached its bound. */
const RESTARTS: Readonly<Record<Cause, Restart>> = {
  "left its group": {
    applies: ({ error }) => error instanceof NotGroupedError && !(error instanceof RestartAppend),
    remedy: () => ({ isAlone: true }),
    timesMax: 1,
  },
  // Another program has changed a file (disturbances.ts).
  disturbed: {
    applies: ({ error, wanted }) =>
      error instanceof ChangedMeanwhileError && !wanted.large && beginsAgain(wanted.intents),
    remedy: ({ error, wanted }) =>
      withAll(wanted, {
        disturbances: error instanceof RestlessError ? DISTURBANCES_MAX : disturbancesOf(wanted.intents) + 1,
      }),
    timesMax: DISTURBANCES_MAX,
    keepsUploads: true,
  },
  // An attempt stages the whole tree, so there are only two. A restore forces no file, and goes on without that one.
  "tree disturbed": {
    applies: ({ error, wanted }) => error instanceof DisturbedError && !wanted.isRestore,
    remedy: () => ({ isForced: true }),
    timesMax: 1,
  },
  // The next attempt finds another base, or stores the bytes. If it must read that revision, it fails by itself.
  "delta base removed": {
    applies: ({ error }) => error instanceof DeltaBaseRemovedError,
    remedy: () => ({}),
    timesMax: 2,
    // The error must not name the base, which may be an ancestor in a tree that the caller cannot read.
    spent: () => new VolumeUnavailableError(undefined, "Retention or purges keep removing revisions of similar files."),
  },
  // The stage `lock` normally notices that the index moves to another Redis server, and waits. It misses that if it
  // reuses a lease, because it then does not await its lookup. After a failed lookup it does await the next one.
  "index moved": {
    applies: ({ error, wanted }) =>
      error instanceof IndexUnavailableError && !wanted.large && error.stage !== "lock" && isRefusedByMove(error),
    remedy: () => ({}),
    timesMax: 2,
  },
  // A plain append goes in place if another program may write to the file (writers.ts), or the file is append-only.
  "replacing is unsafe": {
    applies: ({ error, wanted, append }) =>
      !append && isAppend(wanted) && (error instanceof RestartAppend || isRefusedBy(["EPERM"], error)),
    remedy: (failure, { contents }) => inWay(failure, firstWayOf(failure.wanted.intents[0] as Intent, contents)),
    timesMax: 1,
  },
  "append goes another way": {
    applies: ({ error, append }) => append !== undefined && error instanceof RestartAppend,
    remedy: (failure) => {
      const { obstacle, damagedRevision } = failure.error as RestartAppend;
      const { asked, obstacles } = failure.append as AppendWay;
      return inWay(failure, { asked, obstacle, damagedRevision, obstacles: obstacles + (obstacle?.inode ? 1 : 0) });
    },
    timesMax: 15,
    spent: ({ append }) =>
      new VolumeUnavailableError(undefined, `Other writers keep removing and creating ${append?.asked.path}.`),
  },
  // The file may vanish while it is backed up, and logrotate makes a new log private before it sets its rights.
  "log rotated": {
    applies: (failure) =>
      failure.append !== undefined &&
      (mayObstacleBeOver(failure) || isRefusedBy(["ENOENT", "ESTALE", "EACCES"], failure.error)),
    remedy: async (failure, _parts, times) => {
      const way = failure.append as AppendWay;
      if (!(await pause(ROTATION_PAUSES_MS[times] as number, failure.wanted.signal))) return undefined;
      return inWay(failure, mayObstacleBeOver(failure) ? { ...way, obstacle: undefined } : way);
    },
    timesMax: ROTATION_PAUSES_MS.length,
  },
  // Once before the compaction of the next row, and once after it.
  "no space to delete": {
    applies: ({ error, wanted, usesReserve }) => isFull(error) && isFreeing(wanted) && !usesReserve && !mayUseReserve(),
    remedy: () => ({ usesReserve: true }),
    timesMax: 2,
  },
  // A delete needs space for its journal record, so many deletes can use up the reserve.
  "reserve used up": {
    applies: ({ error, wanted }, { reserve }) => isFull(error) && isFreeing(wanted) && reserve.isShort,
    remedy: async (_failure, parts) => {
      // The next attempt reports a full volume, and the background compaction reports any other failure.
      await parts.compact().catch(() => undefined);
      return { usesReserve: false };
    },
    timesMax: 1,
  },
  "no space": {
    applies: ({ error, wanted }) => isFull(error) && !isFreeing(wanted) && !wanted.validateOnly,
    remedy: async ({ removals, wanted }, { reclaimer }, times) =>
      (await reclaimer.reclaim(removals, times, wanted.signal)) ? {} : undefined,
    timesMax: RECLAIMS_MAX,
  },
  "link met": {
    applies: ({ error }) => error instanceof LinkMetError,
    remedy: ({ wanted }) => withAll(wanted, { isLink: true }),
    timesMax: 1,
  },
  // The operation's own lease has expired, for example because this process was paused. A small change still has its
  // bytes in memory, so the caller need not see the error.
  "lease ran out": {
    applies: ({ error, wanted }) =>
      error instanceof LockLostError && !wanted.underLock && !wanted.standing && !wanted.large && isShortLived(wanted),
    remedy: ({ wanted }) => wanted.renew && { wanted: { ...wanted, ...wanted.renew() } },
    timesMax: 1,
  },
  // The caller of a job has released a lock while one of the job's changes was under way.
  "lock released": {
    applies: ({ error }) => error instanceof LockEndedError || error instanceof LockSupersededError,
    remedy: async (failure, parts) => {
      const wanted = await withoutReleased(failure.wanted, parts);
      return wanted === failure.wanted ? undefined : { wanted };
    },
    timesMax: FENCING_LOCKS_MAX,
  },
};

/** Drops the released locks from a change that outlasts them. Returns `wanted` itself if there are none. */
export async function withoutReleased(wanted: Submission, { clientLocks }: RestartParts): Promise<Submission> {
  const { outlastsRelease, fencingLocks: named = [] } = wanted;
  const fencingLocks = outlastsRelease ? await clientLocks.unreleased(named) : named;
  return fencingLocks.length < named.length ? { ...wanted, fencingLocks } : wanted;
}

export function firstAttempt(wanted: Submission, { volume, reclaimer, contents }: RestartParts): Attempt {
  const attempt = { wanted, restarts: [], removals: reclaimer.removals };
  const [intent] = wanted.intents;
  return intent && (intent.inPlace || volume.hidesWriters) && isAppend(wanted)
    ? { ...attempt, ...inWay(attempt, firstWayOf(intent, contents)) }
    : attempt;
}

/** Applies the remedy for `error`, and returns the attempt that follows. Throws if there is none. */
export async function nextAttempt(failed: Attempt, error: unknown, parts: RestartParts): Promise<Attempt> {
  const failure = { ...failed, error };
  for (const [cause, row] of Object.entries(RESTARTS) as [Cause, Restart][]) {
    if (!row.applies(failure, parts)) continue;
    const times = failed.restarts.filter((each) => each === cause).length;
    if (times === row.timesMax) {
      if (row.spent) throw row.spent(failure);
      continue;
    }
    const remedy = await row.remedy(failure, parts, times);
    if (!remedy || (!row.keepsUploads && failed.wanted.intents.some(isUpload))) break;
    const next = { ...failed, ...remedy };
    return { ...next, restarts: [...next.restarts, cause], removals: parts.reclaimer.removals };
  }
  throw error;
}

const withAll = (wanted: Submission, fields: Partial<Intent>): Remedy => ({
  wanted: { ...wanted, intents: wanted.intents.map((intent) => ({ ...intent, ...fields })) },
});

/** On a new way an append may join a group again, and the disturbances of one file do not force it upon another. */
const inWay = ({ wanted, restarts }: Attempt, append: AppendWay): Remedy => ({
  append,
  wanted: { ...wanted, intents: [intentOfWay(append)] },
  isAlone: false,
  restarts: restarts.filter((cause) => cause !== "left its group" && cause !== "disturbed"),
});

const isAppend = (wanted: Submission): boolean => !wanted.validateOnly && isLoneAppend(wanted);

/** The obstacle of one file may have gone while the append waited for its writers. */
const mayObstacleBeOver = ({ error, append }: Failure): boolean =>
  error instanceof OpenForWritingError && append?.obstacle?.inode !== undefined && append.obstacles < 2;

const isRefusedBy = (codes: readonly string[], error: unknown): boolean =>
  error instanceof SafeOperationError && error.outcome === "NOT_COMMITTED" && codes.includes(codeOf(error.cause) ?? "");
