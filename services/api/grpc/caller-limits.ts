import type { DescMethod } from "@bufbuild/protobuf";
import { type UploadFileRequest, UploadFileRequestSchema } from "#gen/file_ops_service_pb.js";
import type { Caller } from "../../access/caller.js";
import type { Callers, Credentials } from "../../access/callers.js";
import { CredentialRates } from "../../admission/credential-rates.js";
import { Rate } from "../../admission/rate.js";
import { Turns } from "../../admission/turns.js";
import { CallerLimitError } from "../../errors/index.js";
import { forEachInSlices } from "../../model/async/event-loop.js";
import { CallerTally } from "../../model/tally.js";
import { isAskedWatch } from "./asked-watch.js";
import { PreEncodedAnswer } from "./frames.js";
import { hasManyChanges } from "./method-kind.js";
import { rowOf } from "./rights.js";
import { mayBeProbe } from "./upload-probe.js";

export interface CallerLimitSettings {
  /** The limits per caller. For each of the three, 0 means no limit. */
  readonly callerCallsPerSecondMax: number;
  readonly callerBytesPerSecondMax: number;
  readonly callerStreamsMax: number;
}

/** A call's permission to run within the limits. Dispose of it when the call ends. */
export interface Allowance extends Disposable {
  /** How long the start of the call is delayed, to smooth a burst. */
  readonly waitMs: number;
  /** Waits until a message of a stream is within the rates. Undefined when the call is not slowed. */
  readonly pace: ((message: object, signal: AbortSignal) => Promise<void>) | undefined;
  /** Counts the file content in a unary response against the caller's byte rate. Only a diff has such content. */
  charge(answer: object): void;
}

const rateOf = (what: string, limit: number, setting: string): Rate | undefined =>
  limit > 0 ? new Rate({ what, limit, setting }) : undefined;

/** Enforces the per-caller limits on rates and open streams. Anonymous callers are keyed by IP address. */
export class CallerLimits {
  /** Whether any of these limits is configured. */
  readonly isSet: boolean;
  private readonly calls: Rate | undefined;
  private readonly credentials: CredentialRates | undefined;
  private readonly turns: Turns | undefined;
  private readonly bytes: Rate | undefined;
  private readonly streamsMax: number;
  private readonly streams = new CallerTally();

  constructor(settings: CallerLimitSettings) {
    this.calls = rateOf("calls a second", settings.callerCallsPerSecondMax, "callerCallsPerSecondMax");
    this.credentials = this.calls && new CredentialRates(this.calls);
    this.turns = this.calls && new Turns(settings.callerCallsPerSecondMax);
    this.bytes = rateOf("bytes a second", settings.callerBytesPerSecondMax, "callerBytesPerSecondMax");
    this.streamsMax = settings.callerStreamsMax;
    this.isSet = Boolean(this.calls ?? this.bytes ?? this.streamsMax);
  }

  /** Authenticates the caller, within the rates for credentials from its IP address. */
  identify(callers: Callers, credentials: Credentials, host: string): Caller | Promise<Caller> {
    return this.credentials ? this.credentials.identify(callers, credentials, host) : callers.callerOf(credentials);
  }

  /**
   * Counts a call against its caller's limits, and throws CallerLimitError if one is exceeded. `request` returns the
   * decoded request, or undefined for a request stream.
   */
  admit(caller: Caller, host: string, method: DescMethod, request: () => object | undefined): Allowance {
    try {
      return this.count(caller, host, method, request);
    } catch (refusal) {
      // A caller's uploads may use up its streams or bytes, and cannot go on without their probes. So an upload gets the
      // refusal only when a message shows that it is no probe.
      const key = `probes ${caller.identity || `address ${host}`}`;
      const isUpload = method.input.typeName === UploadFileRequestSchema.typeName;
      if (!isUpload || this.streams.of(key) >= (this.streamsMax || Infinity)) throw refusal;
      this.calls?.take(key, 1);
      const held = this.streams.add(key);
      const pace = async (message: object): Promise<void> => {
        if (!mayBeProbe(message as UploadFileRequest)) throw refusal;
      };
      return { waitMs: 0, pace, charge: () => undefined, [Symbol.dispose]: () => held[Symbol.dispose]() };
    }
  }

  private count({ identity }: Caller, host: string, method: DescMethod, request: () => object | undefined): Allowance {
    const { traffic } = rowOf(method);
    const key = `${traffic === "upkeep" ? "locks" : "calls"} ${identity || `address ${host}`}`;
    const isCounted = this.streamsMax > 0 && method.methodKind !== "unary";
    // Watches never end by themselves. In one count with other streams, they would shut out the reads that they prompt.
    const what = traffic === "watch" ? "open watches" : "open streams";
    if (isCounted && this.streams.of(`${what} ${key}`) >= this.streamsMax)
      throw new CallerLimitError({ what, limit: this.streamsMax, setting: "callerStreamsMax" });
    this.calls?.take(key, 1);
    const isTransfer = traffic === "transfer" || traffic === "changes" || isAskedWatch(method);
    const sizeBytes = this.bytes ? contentBytesOf(request()) : 0;
    if (isTransfer || sizeBytes > 0 || traffic === "diff") this.bytes?.take(key, sizeBytes);
    const held = isCounted ? this.streams.add(`${what} ${key}`) : undefined;
    const calls = hasManyChanges(method) ? this.calls : undefined;
    // To end a transfer halfway would waste what it has sent, so it is slowed down instead.
    const pace = async (message: object, signal: AbortSignal): Promise<void> => {
      await calls?.pace(key, writesIn(message), signal);
      let amount = 0;
      if (message instanceof PreEncodedAnswer) amount = message.contentBytes;
      else await forEachInSlices(contentPartsIn(message), (each) => (amount += contentBytesOf(each)));
      if (amount > 0) await this.bytes?.pace(key, amount, signal);
      // Count an empty chunk as a call. Otherwise a flood of empty chunks would escape both the byte and the call
      // limit.
      else if (isEmptyChunk(message)) await this.calls?.pace(key, 1, signal);
    };
    return {
      waitMs: traffic === "upkeep" ? 0 : (this.turns?.take(key) ?? 0),
      pace: isTransfer && (this.calls || this.bytes) ? pace : undefined,
      charge: ({ diff }: { readonly diff?: string }) => {
        if (diff) this.bytes?.charge(key, Buffer.byteLength(diff));
      },
      [Symbol.dispose]: () => held?.[Symbol.dispose](),
    };
  }
}

const writesIn = ({ write, writes = [] }: { write?: object; writes?: readonly object[] }): number =>
  writes.length + (write ? 1 : 0);

/** The parts of a stream message that may carry file content. An "operations" message of ChangeTree carries none. */
const contentPartsIn = ({ writes = [], ...rest }: { part?: { case?: string }; writes?: object[] }) =>
  rest.part?.case === "operations" ? [] : [rest, ...writes];

const isEmptyChunk = ({ part }: { part?: { case?: string } }): boolean => part?.case === "chunk";

/** The bytes of file content in a message: the protos call each such field `data`. */
function contentBytesOf(value: unknown): number {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return 0;
  let sizeBytes = 0;
  for (const [name, field] of Object.entries(value))
    sizeBytes += name === "data" && field instanceof Uint8Array ? field.length : contentBytesOf(field);
  return sizeBytes;
}
