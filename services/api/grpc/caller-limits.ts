import type { DescMethod } from "@bufbuild/protobuf";
import type { Caller } from "../../access/caller.js";
import type { Callers, Credentials } from "../../access/callers.js";
import { Rate } from "../../access/rate.js";
import { Turns } from "../../access/turns.js";
import { CallerLimitError } from "../../errors/index.js";
import { shareOf, Tally } from "../../model/tally.js";
import type { Submit } from "../../write/pipeline/submit.js";
import { hasManyChanges } from "./method-kind.js";

export interface CallerLimitSettings {
  /** 0 is no limit, for these three. */
  readonly callerCallsPerSecondMax: number;
  readonly callerBytesPerSecondMax: number;
  readonly callerStreamsMax: number;
  /** The limits of the replica, of which an identity gets a share. */
  readonly callsMax: number;
  readonly readsMax: number;
  readonly watchersMax: number;
  readonly lockWatchesMax: number;
}

/** What an admitted call holds until its end. */
export interface Allowance extends Disposable {
  /** How long the call waits for its turn. */
  readonly waitMs: number;
  /** Waits until a message of a stream is within the rates. Undefined when the call is not slowed. */
  readonly pace: ((message: object, signal: AbortSignal) => Promise<void>) | undefined;
  /** Counts the content in the one answer of a call. */
  charge(answer: object): void;
}

/** A limit of calls that one caller has under way. */
interface Slots {
  readonly about: { readonly what: string; readonly limit: number; readonly setting: string };
  readonly used: Tally;
}

const slotsOf = (what: string, limit: number, setting: string): Slots => ({
  about: { what, limit, setting },
  used: new Tally(),
});
const rateOf = (what: string, limit: number, setting: string): Rate | undefined =>
  limit > 0 ? new Rate({ what, limit, setting }) : undefined;

/** How many exports a replica runs at once, and how many imports it receives. Each keeps its paths in memory. */
export const ARCHIVES_MAX = 8;
/** How many trees a replica compares or measures at once. Each such call reads a whole tree. */
export const SCANS_MAX = 8;

/** These have limits apart from all other calls, so that a busy caller does not lose its locks. */
const KEEPING_LOCKS: ReadonlySet<string> = new Set(["RenewLock", "ReleaseLock"]);
const TRANSFERS: ReadonlySet<string> = new Set([
  "ReadFile",
  "ReadRevision",
  "ReadPast",
  "DiffTree",
  "UploadFile",
  "WriteFiles",
  "ChangeTree",
  "ExportTree",
  "ImportTree",
]);

/** Keeps one caller from taking what the others need. A caller without a name counts by its address. */
export class CallerLimits {
  /** Whether any limit applies to callers without a name. */
  readonly isSet: boolean;
  private readonly calls: Rate | undefined;
  private readonly turns: Turns | undefined;
  private readonly bytes: Rate | undefined;
  private readonly streams: Slots | undefined;
  private readonly underWay: Slots;
  private readonly archives: Readonly<Record<string, Slots>> = {
    ExportTree: slotsOf("exports under way", shareOf(ARCHIVES_MAX), ""),
    ImportTree: slotsOf("archives being received", shareOf(ARCHIVES_MAX), ""),
  };
  private readonly shares: Readonly<Record<string, Slots>>;

  constructor(settings: CallerLimitSettings) {
    const { callerStreamsMax } = settings;
    this.calls = rateOf("calls a second", settings.callerCallsPerSecondMax, "callerCallsPerSecondMax");
    this.turns = this.calls && new Turns(settings.callerCallsPerSecondMax);
    this.bytes = rateOf("bytes a second", settings.callerBytesPerSecondMax, "callerBytesPerSecondMax");
    this.streams = callerStreamsMax > 0 ? slotsOf("open streams", callerStreamsMax, "callerStreamsMax") : undefined;
    this.isSet = Boolean(this.calls ?? this.bytes ?? this.streams);
    this.underWay = slotsOf("calls under way", shareOf(settings.callsMax), "operationsMax");
    const reads = slotsOf("reads under way", shareOf(settings.readsMax), "readsMax");
    const scans = slotsOf("scans of trees under way", shareOf(SCANS_MAX), "");
    this.shares = {
      ReadFile: reads,
      ReadRevision: reads,
      ReadPast: reads,
      DiffTree: scans,
      GetUsage: scans,
      ExportTree: reads,
      WatchFiles: slotsOf("watches of files", shareOf(settings.watchersMax), "watchersMax"),
      WatchLocks: slotsOf("watches of locks", shareOf(settings.lockWatchesMax), "lockWatchesMax"),
    };
  }

  /** Finds the caller. Credentials that are refused, or whose signature has to be checked, count against the address. */
  identify(callers: Callers, credentials: Credentials, host: string): Caller | Promise<Caller> {
    const count = (): void => this.calls?.take(`credentials ${host}`, 1);
    try {
      return callers.callerOf(credentials, count);
    } catch (error) {
      if (!(error instanceof CallerLimitError)) count();
      throw error;
    }
  }

  /** Throws CallerLimitError when the call is one too many. `request` decodes it, and gives undefined for a stream. */
  admit({ identity }: Caller, host: string, method: DescMethod, request: () => object | undefined): Allowance {
    const key = `${KEEPING_LOCKS.has(method.name) ? "locks" : "calls"} ${identity || `address ${host}`}`;
    const slots = [
      method.methodKind === "unary" ? undefined : this.streams,
      ...(identity ? [this.underWay, this.shares[method.name], this.archives[method.name]] : []),
    ].filter((each) => each !== undefined);
    for (const { about, used } of slots) if (used.of(key) >= about.limit) throw new CallerLimitError(about);
    this.calls?.take(key, 1);
    const isTransfer = TRANSFERS.has(method.name);
    const sizeBytes = this.bytes ? contentBytesOf(request()) : 0;
    if (isTransfer || sizeBytes > 0 || method.name === "DiffRevisions") this.bytes?.take(key, sizeBytes);
    const held = slots.map(({ used }) => used.add(key));
    const calls = hasManyChanges(method) ? this.calls : undefined;
    // To end a transfer halfway would waste what it has sent, so it is slowed down instead.
    const pace = async (message: object, signal: AbortSignal): Promise<void> => {
      await calls?.pace(key, writesIn(message), signal);
      const amount = contentBytesOf(message);
      if (amount > 0) await this.bytes?.pace(key, amount, signal);
      // Otherwise a stream of empty chunks would pass both rates.
      else if (isEmptyChunk(message)) await this.calls?.pace(key, 1, signal);
    };
    return {
      waitMs: KEEPING_LOCKS.has(method.name) ? 0 : (this.turns?.take(key) ?? 0),
      pace: isTransfer && (this.calls || this.bytes) ? pace : undefined,
      charge: ({ diff }: { readonly diff?: string }) => {
        if (diff) this.bytes?.charge(key, Buffer.byteLength(diff));
      },
      [Symbol.dispose]: () => {
        for (const each of held) each[Symbol.dispose]();
      },
    };
  }
}

const writesIn = ({ write, writes = [] }: { write?: object; writes?: readonly object[] }): number =>
  writes.length + (write ? 1 : 0);

const isEmptyChunk = ({ part }: { part?: { case?: string } }): boolean => part?.case === "chunk";

/** The bytes of file content in a message: the protos call each such field `data`. */
function contentBytesOf(value: unknown): number {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return 0;
  let sizeBytes = 0;
  for (const [name, field] of Object.entries(value))
    sizeBytes += name === "data" && field instanceof Uint8Array ? field.length : contentBytesOf(field);
  return sizeBytes;
}

/** Wraps `submit`, so that an identity gets only its share of `operationsMax`. Paths count, as in the pipeline. */
export function withinShare(submit: Submit, operationsMax: number): Submit {
  const { about, used } = slotsOf("operations under way", shareOf(operationsMax), "operationsMax");
  return async (wanted, onBegin) => {
    const { identity, intents, checks = [] } = wanted;
    const paths = Math.min(wanted.large ? 1 : intents.length + checks.length, about.limit);
    // A large operation fills the share alone. It may begin beside a few others, or a busy caller could never make one.
    if (identity && used.of(identity) + paths > about.limit && used.of(identity) > about.limit / 4)
      throw new CallerLimitError(about);
    using _held = used.add(identity, paths);
    return await submit(wanted, onBegin);
  };
}
