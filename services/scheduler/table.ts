/**
 * The tables of a replica's *tasks*, which are its background work and its long calls, and of what tasks can wait for.
 * docs/internals/background.md is generated from these tables.
 */
import type { Config } from "../config/config.js";

/**
 * The priorities for the history mutex, highest first. A task holds that mutex while it writes packs or head tables
 * (scheduler.ts), and yields it to tasks of higher priority.
 */
export const PRIORITIES = ["high", "normal", "low"] as const;
export type Priority = (typeof PRIORITIES)[number];

/**
 * The phases of a replica's startup, in order. Each periodic task begins in one of them. The replica accepts changes
 * only after every task that begins in `recovered` has run once.
 */
export type StartPhase = "built" | "connected" | "recovered" | "serving";
export type PeriodSetting = Extract<keyof Config, `${string}Ms`>;

export interface TaskPeriod {
  /**
   * The pause between two runs. Each item is a number of milliseconds or the name of a setting, and the smallest value
   * applies. A setting of 0 is ignored.
   */
  readonly every: readonly (PeriodSetting | number)[];
  readonly from: StartPhase;
  /**
   * When the task stops during a shutdown. By default, that is when the replica begins to drain. With "close" it is
   * after the replica's last change, and with "exit" after its last call.
   */
  readonly until?: "close" | "exit";
  /**
   * By default, a task runs at once, and then pauses after each run. With "pause", it also pauses before its first run.
   * With "clock", it starts at each multiple of the period on the wall clock, even if the previous run has not ended.
   */
  readonly pace?: "pause" | "clock";
}

export interface TaskRow extends Partial<TaskPeriod> {
  readonly does: string;
  /** Set if the task needs the history mutex, under which no other task of the replica writes packs or head tables. */
  readonly priority?: Priority;
  /** A second task of this name waits for the first. */
  readonly isSingle?: true;
  /** Set if only one replica of the volume does this work. duty.ts elects that replica. */
  readonly isDuty?: true;
}

const beat = { every: ["heartbeatMs"], from: "serving" } as const;

export const PERIODIC = {
  heartbeat: {
    does: "shows on the volume and in Redis that the replica lives",
    ...beat,
    from: "built",
    until: "close",
  },
  "the governor of memory": {
    does: "shrinks caches and garbage, so that the replica stays within `memoryBytesMax`",
    every: [100],
    from: "built",
    until: "exit",
  },
  "reading the files of settings": {
    does: "reloads changed certificates, identities, policies and rules",
    every: [10_000],
    from: "built",
    until: "close",
  },
  "writing the figures of the report": {
    does: "stores this replica's figures on the volume",
    every: ["reportMs"],
    from: "built",
    until: "exit",
    pace: "clock",
  },
  "the check of certificates, issuers and exports": {
    does: "reports those that fail or end soon, and refreshes the keys of issuers",
    every: ["reportMs"],
    from: "built",
    until: "exit",
    pace: "clock",
  },
  "the search for events of the webhook": {
    does: "sends new incidents",
    every: ["watchPollMs"],
    from: "built",
    until: "exit",
    pace: "clock",
  },
  "the check of open calls": {
    does: "ends silent calls whose credentials have expired",
    every: [250],
    from: "built",
    until: "exit",
  },
  "the check of Redis": {
    does: "judges each server by a write, moves the index off one that fails, and finds out whether only this replica is cut off",
    every: [500],
    from: "connected",
    until: "close",
  },
  "the roll call in Redis": {
    does: "finds peers that use another index or other lock servers",
    ...beat,
    from: "connected",
    until: "close",
  },
  "the incidents of Redis": { does: "reports each server that fails, once", ...beat, from: "connected" },
  "pings to the lock servers": {
    does: "finds idle connections that have fallen silent",
    ...beat,
    from: "connected",
    until: "exit",
  },
  "the check of the store": {
    does: "tells health whether the manifest reads, and whether the volume is full",
    ...beat,
    from: "connected",
  },
  "the claim of the keys in Redis": {
    does: "tells copies of the volume that its keys are in use",
    every: [10_000],
    from: "connected",
    until: "close",
  },
  "the search for deadlocks": {
    does: "ends a wait in each cycle of leases",
    every: ["deadlockLookMs"],
    from: "connected",
    until: "close",
  },
  "the check of the volume": {
    does: "refuses calls while the volume does not answer",
    every: ["volumeSilentMs", 250],
    from: "connected",
    until: "exit",
  },
  "sealing of the audit trail": {
    does: "writes an anchor, and removes old entries",
    every: ["auditSealMs"],
    from: "recovered",
  },
  "the refill of the reserve": { does: "replaces preallocated files that were used", ...beat, from: "recovered" },
  "a checkpoint": {
    does: "notes how far the journal is resolved, when that is due",
    every: ["checkpointMs", 200],
    from: "serving",
    until: "close",
  },
  "the note of a barrier": { does: "confirms that this replica's earlier changes have ended", ...beat, until: "close" },
  "the end of an abandoned snapshot": { does: "ends a consistent cut whose coordinator is gone", ...beat },
  compaction: {
    does: "seals the journal, then starts *packing and retention* on duty",
    every: ["compactMs"],
    from: "serving",
    pace: "pause",
  },
  "the merge of tiny packs": { does: "starts *merging of tiny packs* on duty, after many captures or cuts", ...beat },
  "completion of the audit trail": { does: "adds the last changes of dead replicas", ...beat },
  "the check of Redis' settings": { does: "reports settings that can lose locks", ...beat, until: "close" },
  "the check of the clock": { does: "notices a jump, which holds back all expiry", ...beat },
  "the check of the journal's name": { does: "saves a segment that another program has removed", ...beat },
  recovery: { does: "rebuilds a missing index, and ends dead replicas", ...beat },
  "the end of large transactions": { does: "publishes or discards those that their owners have left", ...beat },
  "the lowering of modes": { does: "makes directories read-only again that a dead replica has opened", ...beat },
  "the publication of waiting changes": { does: "tries committed changes again that have met an obstacle", ...beat },
  "the check of what a replay has left": { does: "reports paths that a replay could not bring back", ...beat },
  "resending to the index": { does: "sends changes again that Redis has lost", ...beat },
  "the budget of the index": { does: "takes packed revisions out of Redis", ...beat },
  "the takeover of restores": { does: "resumes those of dead replicas", ...beat },
  "the takeover of captures": { does: "resumes those of dead replicas", ...beat },
  "the takeover of tree jobs": { does: "resumes those of dead replicas", ...beat },
  "the schedules of captures": {
    does: "starts those that are due, and keeps the catalog of schedules; each number goes to one replica",
    ...beat,
  },
  "the incidents of alarms": { does: "records those that a kill or a rebuild has left out", ...beat },
  "the takeover of counts": { does: "repeats each *count of an alarm* that a dead replica has left", ...beat },
  "the guard of the store": {
    does: "closes the store to other users again, and ends the replica if the store is wiped or replaced",
    ...beat,
    from: "recovered",
  },
  "the search for foreign names": {
    does: "reports what other programs have put into the store; pauses for 30 to 1,800 heartbeats",
    ...beat,
    isDuty: true,
  },
  "the search for lost schedules": { does: "reports those whose files another program has deleted", ...beat },
  "the capture of old parents": {
    does: "records, once after a migration, the rights of the directories above old revisions",
    ...beat,
    isDuty: true,
  },
  "the incidents of ended replicas": { does: "resolves those whose cause is gone", ...beat },
  "cleaning of archives": { does: "removes those that no import needs", ...beat },
  "cleaning of uploads": {
    does: "removes those that were not resumed in time",
    every: ["uploadCleanMs"],
    from: "serving",
  },
  "the check of free space": { does: "removes abandoned uploads while the volume is nearly full", ...beat },
  "cleaning of locks": { does: "removes the files of expired locks", every: ["lockCleanMs"], from: "serving" },
  "cleaning of purges": {
    does: "removes the digests that purges have noted over a week ago",
    every: [3_600_000],
    from: "serving",
  },
  verification: {
    does: "checks the store once in `verifyMs`, and the paths at which a change has met damage; stops for a caller's *verify*, and resumes later",
    every: ["verifyMs", 60_000],
    from: "serving",
    isDuty: true,
  },
  "packing for the history root": {
    does: "passes a barrier if a journal has unpacked records, which would be lost with the tree",
    every: ["compactMs", 30_000],
    from: "serving",
    isDuty: true,
  },
  "the check of the history root": {
    does: "reports changes that have stayed unpacked for 45 s",
    every: ["compactMs", 5_000],
    from: "serving",
  },
  "the check of the mirror": { does: "starts *shipping* twice in `mirrorMs`", ...beat, isDuty: true },
  "the repair of packs from the mirror": { does: "fetches those in which a read has met damage", ...beat },
} as const satisfies Record<string, TaskRow & TaskPeriod>;

/** The tasks that hold the history mutex. Any other task starts one of these for a step that needs the mutex. */
const OF_THE_HISTORY = {
  packing: { does: "packs the journals for a snapshot, the mirror or a barrier", priority: "high" },
  "batch of a capture": { does: "adds one pack with the revisions of cold paths", priority: "high" },
  "merging of tiny packs": { does: "shortens the manifest, which each of the two above writes", priority: "high" },
  prune: { does: "packs, then removes all that the policies do not keep", priority: "normal" },
  purge: { does: "removes revisions from every file of the store", priority: "normal" },
  "packing and merging": {
    does: "frees space on a full volume, or merges the tables that many transactions have added",
    priority: "normal",
  },
  "repair of the store": { does: "writes a damaged pack or head table anew", priority: "normal" },
  "packing and retention": {
    does: "packs, retires batons, merges packs, and removes what has expired",
    priority: "low",
    isDuty: true,
  },
} as const satisfies Record<string, TaskRow>;

const LONG = {
  snapshot: { does: "captures a tree, then takes an *instant*" },
  instant: { does: "has all replicas end their journals at one moment, and packs up to there", isSingle: true },
  "large transaction": { does: "changes up to 250,000 paths at once" },
  restore: { does: "runs a restore, an undo or an import" },
  capture: { does: "runs a capture of a caller or of a schedule" },
  "count of an alarm": { does: "finds the files that are still missing, ruined or in doubt" },
  "tree job": { does: "moves, deletes or copies a tree by a series of large transactions" },
  "transfer of a tree": { does: "receives or sends many files" },
  "survey of a tree": { does: "reads the state of many paths" },
  "prune or purge": {
    does: "passes barriers, and starts a *prune* or a *purge*",
  },
  verify: { does: "checks the store or the mirror for a caller" },
  "rebuild of the index": { does: "fills Redis anew for a caller" },
  "mirror wait": {
    does: "takes the duty of the mirror, and waits for *shipping*",
  },
  shipping: { does: "takes an *instant*, and sends what the mirror lacks", isDuty: true },
  "expiry of the mirror": { does: "removes old states", isDuty: true },
  "scrub of the mirror": {
    does: "reads a share of it back once in `verifyMs`, and sends damaged files again",
    isDuty: true,
  },
  "recovery of a full volume": { does: "repeats the replay until the volume takes it" },
} as const satisfies Record<string, TaskRow>;

export type PeriodicName = keyof typeof PERIODIC;
export type HistoryTaskName = keyof typeof OF_THE_HISTORY;
export type TaskName = PeriodicName | HistoryTaskName | keyof typeof LONG;
export const TASKS: Readonly<Record<TaskName, TaskRow>> = { ...OF_THE_HISTORY, ...LONG, ...PERIODIC };

export interface Wait {
  /** What is awaited, as a phrase that follows the words "waits for" in a status report. */
  readonly for: string;
  readonly who: string;
  /** The longest duration of the wait, and what happens after that. */
  readonly limit: string;
}

/** Waits for other replicas, or for work that the waiter did not start. The history mutex is released meanwhile. */
export const WAITS = {
  note: {
    for: "a replica to confirm that its earlier changes have ended",
    who: "an instant, a purge, a prune, and a large transaction on recently changed paths",
    limit: "three times `incarnationDeadMs`; an instant 10 minutes. Then the call fails, and names the replica",
  },
  instant: {
    for: "the instant of a snapshot or of the mirror to end",
    who: "another instant; a barrier, since packing stops at the instant; a batch of a capture and a large transaction, whose commits would spoil it; a rewrite of packs, which would overtake its packing",
    limit:
      "an instant 10 minutes, a barrier as above, a rewrite 5 s. A commit 2 s, doubled for each spoiled attempt up to 32 s; then it spoils the instant",
  },
  pack: {
    for: "a pack that another replica is writing",
    who: "a batch of a capture, since a series of them would overtake that pack each time",
    limit: "one pack, and as long as the earlier batches have taken: from 0.5 to 60 s. Then it goes ahead",
  },
  mirror: {
    for: "a pack from the mirror",
    who: "a task that has met a damaged pack. On a full volume it keeps the history",
    limit: "the time limits of the mirror's store; then it saves what it can",
  },
  turn: {
    for: "its turn",
    who: "a restore, a capture or a tree job, while its replica or its caller has no free slot",
    limit: "none; the job can be cancelled, and the queue has a limit",
  },
  shipping: { for: "shipping to the mirror", who: "a mirror wait", limit: "the deadline of the call" },
} as const satisfies Record<string, Wait>;
export type WaitName = keyof typeof WAITS;
