import { durationFromMs } from "@bufbuild/protobuf/wkt";
import type { CallOptions } from "./call-options.js";
import { present } from "./change.js";
import type { Channel } from "./channel.js";
import { follow } from "./follow.js";
import {
  type Capture,
  type CaptureSchedule,
  CaptureService,
  type GetStatusResponse,
  type TreeCoverage,
} from "./gen/safefile/v1/capture_service_pb.js";
import type { Call } from "./locks.js";
import { pages } from "./pages.js";
import { guard } from "./refusal.js";
import { newRequestId } from "./request-id.js";

export interface CaptureOptions extends CallOptions {
  /**
   * Globs to exclude, relative to the path. One without a slash matches at any depth. An entry may also be
   * `gitignore://` followed by the lines of a .gitignore.
   */
  readonly exclude?: readonly string[];
  /** The idempotency key, which makes it safe to retry the whole call. Default: a new UUID. */
  readonly requestId?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface CaptureRunOptions extends CaptureOptions {
  /** Called with each state of the job, also the first and the last. */
  readonly onProgress?: (capture: Capture) => void | Promise<void>;
}

export interface CapturesOptions extends CallOptions {
  /** Only captures that have not ended. */
  readonly activeOnly?: boolean;
  readonly pageSize?: number;
}

export interface StatusOptions extends Pick<CaptureOptions, "signal" | "volume" | "exclude"> {
  /** Report a directory as one entry when nothing in it has history, or when it was deleted. */
  readonly fold?: boolean;
  /** The most entries of each state to report. The summary counts all. Default: no limit. */
  readonly entriesMax?: number;
}

export type ScheduleOptions = CallOptions &
  Pick<CaptureOptions, "exclude"> & {
    /** Keeps captures as snapshots: the last N, and the newest of each of N hours, days, weeks and months. */
    readonly keep?: Readonly<Partial<Record<"last" | "hourly" | "daily" | "weekly" | "monthly", number>>>;
    /** Keeps nothing of the path's earlier schedule. This removes excludes, or a rule of `keep`. */
    readonly replace?: boolean;
  };

export interface CheckExcludesOptions extends CallOptions {
  /** Patterns in the syntax of .gitignore that should each match something. */
  readonly expectedPatterns?: readonly string[];
}

/** The RPC descriptors. This is a function, so that the CLI does not build them at startup unless it needs them. */
const methods = () => CaptureService.method;

/**
 * `client.captures`. A capture is a job that records, as revisions, what other programs have written to the volume
 * directly. The path "" is the whole volume.
 */
export class Captures {
  readonly #channel: Channel;
  readonly #call: Call;
  readonly #volumeOf: (options: CallOptions) => string;

  constructor(channel: Channel, call: Call, volumeOf: (options: CallOptions) => string) {
    this.#channel = channel;
    this.#call = call;
    this.#volumeOf = volumeOf;
  }

  /** Starts a job that gives a revision to everything at and below `path` that differs from its history. */
  async start(path: string, options: CaptureOptions = {}): Promise<Capture> {
    const request = {
      ...this.#tree(path, options),
      requestId: guard("request_id", options.requestId) ?? newRequestId(),
      labels: { ...options.labels },
    };
    return present((await this.#call(methods().startCapture, request, options)).capture);
  }

  /** Starts a capture and waits for its end. Only the state SUCCEEDED means that everything has a revision. */
  async run(path: string, options: CaptureRunOptions = {}): Promise<Capture> {
    let capture = await this.start(path, options);
    for await (capture of this.watch(capture.captureId, options)) await options.onProgress?.(capture);
    return capture;
  }

  async get(captureId: string, options: CallOptions = {}): Promise<Capture> {
    return present((await this.#call(methods().getCapture, { captureId }, options)).capture);
  }

  /** The captures, newest first, over all pages. */
  async *list(options: CapturesOptions = {}): AsyncGenerator<Capture> {
    const { activeOnly = false, pageSize = 0 } = options;
    const request = { volume: this.#volumeOf(options), activeOnly, pageSize };
    for await (const page of pages((pageToken) =>
      this.#call(methods().listCaptures, { ...request, pageToken }, options),
    ))
      yield* page.captures;
  }

  /** Yields each state of a capture until it ends. After a broken connection it resumes. */
  async *watch(captureId: string, { signal }: Pick<CallOptions, "signal"> = {}): AsyncGenerator<Capture> {
    const followed = { method: methods().watchCapture, from: "", request: () => ({ captureId }), positionOf: () => "" };
    for await (const { capture } of follow(this.#channel, followed, signal)) yield present(capture);
  }

  /** Asks a capture to stop. What it has stored stays. */
  async cancel(captureId: string, options: CallOptions = {}): Promise<Capture> {
    return present((await this.#call(methods().cancelCapture, { captureId }, options)).capture);
  }

  /** Yields what has no history, and what other programs have changed or deleted. The last event is the summary. */
  status(path: string, options: StatusOptions = {}): AsyncGenerator<GetStatusResponse> {
    const { fold = false, entriesMax = 0, signal } = options;
    const request = () => ({ ...this.#tree(path, options), fold, entriesMax });
    // `positionOf` returns undefined to disable resuming. This stream has no cursor, and a restart would repeat
    // entries.
    return follow(
      this.#channel,
      { method: methods().getStatus, from: "", request, positionOf: () => undefined },
      signal,
    );
  }

  /** Schedules a capture of `path` every `intervalMs`. An earlier schedule keeps what `options` do not name. */
  async schedule(path: string, intervalMs: number, options: ScheduleOptions = {}): Promise<CaptureSchedule> {
    const { keep, replace = false } = options;
    const request = { ...this.#tree(path, options), interval: durationFromMs(intervalMs), keep, replace };
    return present((await this.#call(methods().setCaptureSchedule, request, options)).schedule);
  }

  /** Removes the schedule of `path`. Returns false when it had none. */
  async unschedule(path: string, options: CallOptions = {}): Promise<boolean> {
    return (await this.#call(methods().deleteCaptureSchedule, { volume: this.#volumeOf(options), path }, options))
      .deleted;
  }

  /** The schedules of the volume, sorted by path. With `path`, only those at, above and below it. */
  async schedules(options: CallOptions & { readonly path?: string } = {}): Promise<CaptureSchedule[]> {
    const request = { volume: this.#volumeOf(options), path: options.path ?? "", pageSize: 1_000 };
    const found: CaptureSchedule[] = [];
    for await (const page of pages((pageToken) =>
      this.#call(methods().listCaptureSchedules, { ...request, pageToken }, options),
    ))
      found.push(...page.schedules);
    return found;
  }

  /**
   * Reports how well `path` is backed up. For each captured tree at, above or below it, the result has the time of the
   * last capture, the number of snapshots to restore from, and any problem.
   */
  async coverage(path: string, options: CallOptions = {}): Promise<TreeCoverage[]> {
    const request = { volume: this.#volumeOf(options), coveragePath: path, pageSize: 1 };
    const answer = await this.#call(methods().listCaptureSchedules, request, options);
    return present(answer.coverage).trees;
  }

  /**
   * Returns a warning for each glob that matches nothing in the tree, matches everything, or matches less than the same
   * pattern would in a .gitignore.
   */
  async checkExcludes(path: string, exclude: readonly string[], options: CheckExcludesOptions = {}): Promise<string[]> {
    const expectedPatterns = [...(options.expectedPatterns ?? [])];
    const request = { volume: this.#volumeOf(options), path, exclude: [...exclude], expectedPatterns };
    return (await this.#call(methods().checkExcludes, request, options)).warnings;
  }

  #tree(path: string, options: ScheduleOptions) {
    return { volume: this.#volumeOf(options), path, exclude: [...(options.exclude ?? [])] };
  }
}
