import { status as Code } from "@grpc/grpc-js";
import type { CallOptions } from "./call-options.js";
import { present } from "./change.js";
import type { Channel } from "./channel.js";
import type { ReadOptions } from "./client-options.js";
import type { Download } from "./download.js";
import { follow } from "./follow.js";
import type { FileInfo } from "./gen/safefile/v1/common_pb.js";
import * as v1 from "./gen/safefile/v1/history_service_pb.js";
import type { Call } from "./locks.js";
import { pages } from "./pages.js";
import { type AsOf, checkPointKeys, pointMessage } from "./point.js";
import { SafefileError } from "./safefile-error.js";

export interface StatPastOptions extends CallOptions {
  /** Called with a warning that an entry's past state is uncertain. */
  readonly onNote?: (note: Pick<v1.PathNote, "path" | "note">) => void;
  /**
   * Called with a message for the user about which state was found. It may say, for example, that the answer shows the
   * last scan of the tree before the requested time.
   */
  readonly onPointNote?: (note: string) => void;
}

export interface ListDeletedOptions extends CallOptions {
  readonly recursive?: boolean;
  readonly pageSize?: number;
}

export interface ListPastOptions extends ListDeletedOptions, StatPastOptions {
  /** Called for each path whose past state is unknown. Without this callback, such a path fails the listing. */
  readonly onUnknown?: (unknown: v1.PathNote) => void;
}

export interface OperationsOptions extends CallOptions {
  readonly pageSize?: number;
  /**
   * Called if operations may be missing because the history is damaged. Without this callback, the listing then fails.
   */
  readonly onWarning?: (warning: string) => void;
}

export interface DiffTreeOptions extends Pick<CallOptions, "signal" | "volume"> {
  /** The older side. Default: the live tree. One side must be given. */
  readonly base?: AsOf | undefined;
  /** The newer side. Default: the live tree. */
  readonly target?: AsOf | undefined;
  /** Also send a patch for `git apply`, in the `data` of the answers. */
  readonly patch?: boolean;
  readonly contextLines?: number | undefined;
  /** Globs, relative to the path, as for a restore. Only what matches one of them is compared. Default: all. */
  readonly include?: readonly string[];
  /** Globs of what is not compared. One without a slash matches at any depth. */
  readonly exclude?: readonly string[];
}

export interface UsageOptions extends Pick<CallOptions, "signal" | "volume"> {
  /** How many levels below the path get rows of their own. Default: none. */
  readonly depth?: number;
  /** Give rows to files, too. */
  readonly all?: boolean;
}

/** What `History` needs of the client. */
export interface HistoryParts {
  readonly channel: Channel;
  readonly call: Call;
  volume(options: CallOptions): string;
  /** Opens a download that goes on after a broken connection. */
  open(path: string, options: ReadOptions, start: () => Parameters<typeof Download.open>[0]): Promise<Download>;
}

/** A long deadline, because the service reads the history of the whole tree for a deletion summary. */
const SUMMARY_DEADLINE_MS = 3_600_000;
const PAGE_SIZE = 1_000;
const OPERATIONS_PAGE_SIZE = 100;

/** The RPC descriptors. This is a function, so that the CLI does not build them at startup unless it needs them. */
const methods = () => v1.HistoryService.method;

/** Reads files and trees as they were; `client.history`. The path "" is the whole volume. */
export class History {
  readonly #parts: HistoryParts;

  constructor(parts: HistoryParts) {
    this.#parts = parts;
  }

  /**
   * Finds out how to restore a deleted path. If the answer has `file`, use `undelete`. Otherwise the path was a
   * directory: restore it as of `restoreTime`. With `within`, the directory may exist, and the answer is about the
   * newest deletion in it.
   */
  async deletion(path: string, options: CallOptions & { readonly within?: boolean } = {}): Promise<v1.DeletionSummary> {
    const request = { volume: this.#parts.volume(options), path, summarize: true, within: options.within };
    const deadlineMs = options.deadlineMs ?? SUMMARY_DEADLINE_MS;
    const { summary } = await this.#parts.call(methods().listDeleted, request, { ...options, deadlineMs });
    return present(summary);
  }

  /**
   * Describes a path in the past. Fails with PATH_NOT_FOUND if it did not exist, and BACKUP_VERSION if that is unknown.
   */
  async stat(path: string, asOf: AsOf, options: StatPastOptions = {}): Promise<FileInfo> {
    const { file, note, pointNote } = await this.#parts.call(
      methods().statPast,
      this.#at(path, asOf, options),
      options,
    );
    if (pointNote) options.onPointNote?.(pointNote);
    if (note) options.onNote?.({ path, note });
    return present(file);
  }

  /**
   * The entries that a directory had, sorted, over all pages. If the path was not a directory, yields only its own
   * entry.
   */
  async *list(path: string, asOf: AsOf, options: ListPastOptions = {}): AsyncGenerator<FileInfo> {
    const { recursive, pageSize = PAGE_SIZE, onUnknown = refuseUnknown, onNote } = options;
    const request = { ...this.#at(path, asOf, options), recursive, pageSize };
    const ask = (pageToken: string) => this.#parts.call(methods().listPast, { ...request, pageToken }, options);
    for await (const page of pages(ask)) {
      if (page.pointNote) options.onPointNote?.(page.pointNote);
      for (const unknown of page.unknown) onUnknown(unknown);
      for (const note of page.notes) onNote?.(note);
      yield* page.files;
    }
  }

  /** Opens the content that a file had. It is complete only once the iteration has ended without an error. */
  download(path: string, asOf: AsOf, options: ReadOptions = {}): Promise<Download> {
    const range = { offset: BigInt(options.offset ?? 0), limit: BigInt(options.limit ?? 0) };
    const request = { ...this.#at(path, asOf, options), ...range };
    return this.#parts.open(path, options, () => this.#parts.channel.serverStream(methods().readPast, request));
  }

  /** The paths that have a history and are gone, sorted, over all pages. */
  async *deleted(path = "", options: ListDeletedOptions = {}): AsyncGenerator<v1.DeletedEntry> {
    const { recursive, pageSize = PAGE_SIZE } = options;
    const request = { volume: this.#parts.volume(options), path, recursive, pageSize };
    const ask = (pageToken: string) => this.#parts.call(methods().listDeleted, { ...request, pageToken }, options);
    for await (const page of pages(ask)) yield* page.entries;
  }

  /** The operations on a tree, newest first, over all pages. */
  async *operations(path = "", options: OperationsOptions = {}): AsyncGenerator<v1.LoggedOperation> {
    const { pageSize = OPERATIONS_PAGE_SIZE, onWarning = refuseDamage } = options;
    const request = { volume: this.#parts.volume(options), path, pageSize };
    const ask = (pageToken: string) => this.#parts.call(methods().listOperations, { ...request, pageToken }, options);
    for await (const page of pages(ask)) {
      if (page.warning) onWarning(page.warning);
      yield* page.operations;
    }
  }

  /** Yields the differences of a tree between two points. After a broken connection it fails; call it again. */
  diff(path: string, options: DiffTreeOptions): AsyncGenerator<v1.DiffTreeResponse> {
    checkPointKeys(options, "give base or target: a Date, { snapshot: NAME } or { operation: ID }", "base", "target");
    const { patch, contextLines, signal } = options;
    const [base, target] = [options.base, options.target].map((asOf) => asOf && pointMessage(asOf));
    const globs = { include: [...(options.include ?? [])], exclude: [...(options.exclude ?? [])] };
    const request = () => ({ volume: this.#parts.volume(options), path, base, target, patch, contextLines, ...globs });
    return follow(this.#parts.channel, { ...ONCE, method: methods().diffTree, request }, signal);
  }

  /** The space used by live files and history at and below a path. The first row is the path itself. */
  async usage(path = "", options: UsageOptions = {}): Promise<v1.GetUsageResponse> {
    const { depth, all, signal } = options;
    const request = () => ({ volume: this.#parts.volume(options), path, depth, all });
    const usages: v1.PathUsage[] = [];
    let last: v1.GetUsageResponse | undefined;
    for await (last of follow(this.#parts.channel, { ...ONCE, method: methods().getUsage, request }, signal))
      usages.push(...last.usages);
    return { ...present(last), usages };
  }

  #at(path: string, asOf: AsOf, options: CallOptions) {
    return { volume: this.#parts.volume(options), path, point: pointMessage(asOf) };
  }
}

/** The `follow` settings for a stream that cannot resume. It is retried only if it fails before its first message. */
const ONCE = { from: "", positionOf: () => undefined };

function refuseUnknown({ path, note }: v1.PathNote): never {
  const message = `The listing would be incomplete. ${path}: ${note} Give onUnknown to list the rest.`;
  throw new SafefileError(Code.NOT_FOUND, message, { metadata: { path } });
}

function refuseDamage(warning: string): never {
  throw new SafefileError(Code.DATA_LOSS, warning);
}
