import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { completed, type EnvironmentOptions } from "./access.js";
import { type CallOptions, type ChangeOptions, mutationOptions } from "./call-options.js";
import { Captures } from "./captures.js";
import { type Change, pathsIn, present } from "./change.js";
import { ChangeCalls } from "./change-calls.js";
import { type CallContext, Channel } from "./channel.js";
import {
  type ClientOptions,
  type DrainOptions,
  type IncidentsOptions,
  type ListOptions,
  type ReadOptions,
  rangeOf,
  type StatOptions,
  type WholeReadOptions,
} from "./client-options.js";
import { type Content, textIn } from "./content.js";
import { Download, type Resumption } from "./download.js";
import { endpointOf } from "./endpoint.js";
import { type EventsOptions, watchEvents } from "./events.js";
import { type FollowOptions, followTree } from "./follow-tree.js";
import {
  AdminService,
  type DrainReplicaResponse,
  type WatchEventsResponse,
} from "./gen/safefile/v1/admin_service_pb.js";
import type { FileInfo, Incident, Revision } from "./gen/safefile/v1/common_pb.js";
import { FileOpsService, type WatchFilesResponse } from "./gen/safefile/v1/file_ops_service_pb.js";
import type { Lock } from "./gen/safefile/v1/lock_service_pb.js";
import { RecoveryService } from "./gen/safefile/v1/recovery_service_pb.js";
import { type Health, health } from "./health.js";
import { History } from "./history.js";
import type { Calling } from "./history-calls.js";
import { type LeadOptions, lead, leader, type Term } from "./lead.js";
import { Locks } from "./locks.js";
import { pages } from "./pages.js";
import { checkPointKeys } from "./point.js";
import { RETRY_DEFAULT, type RetryPolicy } from "./retry.js";
import { type RevisionsOptions, revisionsIn } from "./revision-pages.js";
import { Snapshots } from "./snapshots.js";
import { readState, type State, type StateOptions } from "./state.js";
import { TreeJobs } from "./tree-jobs.js";
import { Turns } from "./turns.js";
import { type Updated, type UpdateOptions, update } from "./update.js";
import { type ChangesOptions, changesIn, type FileWatchOptions, type WatchedChange, watchFiles } from "./watch.js";
import { receiveWhole, type Whole } from "./whole.js";

const DEADLINE_MS = 30_000;
/** The default deadline of a move or a recursive remove. It is long, because a directory may have 250,000 entries. */
const TREE_DEADLINE_MS = 3_600_000;
const IDLE_MS_MAX = 60_000;
const RECEIVE_BYTES = 4 * 1024 * 1024;
const CHUNK_BYTES = 256 * 1024;
const CHUNK_BYTES_MAX = 1024 * 1024;
const WHOLE_BYTES_MAX = 64 * 1024 * 1024;
const PAGE_SIZE = 1_000;

/** A client of the Safefile service. It holds one connection, which any number of calls may share. */
export class SafefileClient extends ChangeCalls {
  readonly #channel: Channel;
  readonly #options: ClientOptions;
  readonly #chunkBytes: number;
  readonly #turns: Turns;
  /** Locks that a program holds over several calls. A single change needs none: the service locks what it changes. */
  readonly locks: Locks;
  /** Captures, which record as revisions what other programs have written to the volume directly. */
  readonly captures: Captures;
  /** Moves, deletions and copies of any size, in batches. */
  readonly treeJobs: TreeJobs;
  /** Named states of trees. */
  readonly snapshots: Snapshots;
  /** Reads the past: earlier states of files and trees, deleted paths, and differences between two points in time. */
  readonly history: History;

  constructor(options: ClientOptions) {
    super();
    this.#chunkBytes = options.windows?.chunkBytes ?? CHUNK_BYTES;
    if (!(this.#chunkBytes > 0 && this.#chunkBytes <= CHUNK_BYTES_MAX)) {
      throw new RangeError(`windows.chunkBytes must be from 1 to ${CHUNK_BYTES_MAX}`);
    }
    this.#options = options;
    this.#channel = new Channel({
      ...endpointOf(options),
      fencingLockIds: options.fencingLockIds ?? [],
      umask: options.umask,
      interceptors: options.interceptors,
      channelOptions: options.channelOptions,
      receiveBytes: options.windows?.receiveBytes ?? RECEIVE_BYTES,
      retry: { ...RETRY_DEFAULT, ...options.retry },
      idleMsMax: options.idleMs ?? IDLE_MS_MAX,
    });
    const deadlineMs = options.deadlineMs ?? DEADLINE_MS;
    this.#turns = new Turns(this.#channel, deadlineMs);
    this.locks = new Locks(this.#channel, this.call.bind(this), this.#volume.bind(this), deadlineMs);
    this.snapshots = new Snapshots(this.#channel, this.call.bind(this), this.#volume.bind(this));
    this.captures = new Captures(this.#channel, this.call.bind(this), this.#volume.bind(this));
    this.treeJobs = new TreeJobs(this.#channel, this.call.bind(this), this.#volume.bind(this), deadlineMs);
    this.history = new History({
      channel: this.#channel,
      call: this.call.bind(this),
      volume: this.#volume.bind(this),
      open: (path, options, start) => this.#open(path, options, start, this.#resumption(path, options)),
    });
  }

  /**
   * Makes a client with the address and credentials that the command `safefile` would use: from `SAFEFILE_ADDRESS`,
   * `SAFEFILE_PROFILE`, `SAFEFILE_TOKEN_FILE` and `~/.config/safefile/config.yaml`. A mistake in them throws a
   * ProfileError.
   */
  static async fromEnvironment(options: EnvironmentOptions = {}): Promise<SafefileClient> {
    return new SafefileClient(await completed(options));
  }

  /** Describes the file or directory at a path; "" is the root. */
  async stat(path: string, options: StatOptions = {}): Promise<FileInfo> {
    checkPointKeys(options, "use history.stat");
    const request = { volume: this.#volume(options), path, verify: options.verify ?? false };
    const { file } = await this.call(FileOpsService.method.statFile, request, options);
    return present(file);
  }

  /** The entries of a directory, sorted, over all pages. */
  async *list(path = "", options: ListOptions = {}): AsyncGenerator<FileInfo> {
    checkPointKeys(options, "use history.list");
    const { recursive = false, pageSize = PAGE_SIZE, verify = false } = options;
    const request = { volume: this.#volume(options), path, recursive, pageSize, verify };
    const ask = (pageToken: string) => this.call(FileOpsService.method.listFiles, { ...request, pageToken }, options);
    for await (const page of pages(ask)) {
      for (const entry of page.leftOut) options.onLeftOut?.(entry);
      yield* page.files;
    }
  }

  /** Reads a small file into memory. */
  async read(path: string, options: WholeReadOptions = {}): Promise<{ bytes: Uint8Array; file: FileInfo }> {
    checkPointKeys(options, "use history.download");
    const request = { volume: this.#volume(options), path, ...rangeOf(options) };
    const start = () => this.#channel.serverStream(FileOpsService.method.readFile, request);
    const { bytes, header } = await this.#whole(path, options, start);
    return { bytes, file: present(header.file) };
  }

  /** Reads a small file as text. Bytes that are not UTF-8 throw a TypeError. */
  async readText(path: string, options: WholeReadOptions = {}): Promise<{ text: string; file: FileInfo }> {
    const { bytes, file } = await this.read(path, options);
    return { text: textIn(bytes, path), file };
  }

  /** Reads files as one state, which has all of a transaction or none of it. A missing path is no error. */
  async readFiles(paths: readonly string[], options: StateOptions = {}): Promise<State> {
    checkPointKeys(options, "use history.download");
    if (!Array.isArray(paths)) throw new TypeError("readFiles takes an array of paths: for a directory, use readTree");
    return (await readState(this.#channel, { paths }, this.#onVolume(options))).state;
  }

  /** Reads all that lies below a directory as one state, of at most 10,000 entries and 64 MiB. */
  async readTree(tree: string, options: StateOptions = {}): Promise<State> {
    checkPointKeys(options, "use history.list");
    return (await readState(this.#channel, { tree }, this.#onVolume(options))).state;
  }

  /** Yields the state of a tree, and the newest one after each change. It outlasts trouble; see `onTrouble`. */
  follow(tree: string, options: FollowOptions = {}): AsyncGenerator<State> {
    return followTree(this.#channel, tree, this.#onVolume(options));
  }

  /**
   * Waits for the lock `name` as long as it takes, and runs `work` fenced by it. If the lead is lost, it aborts the
   * term's signal, waits for `work` to end, and stands again. It also stands again if `work` fails because the
   * service is away. Otherwise it ends as `work` does.
   */
  lead<T>(name: string, work: (term: Term) => T | Promise<T>, options: LeadOptions = {}): Promise<T> {
    return lead(this.locks, this.#channel, name, work, options);
  }

  /** The lock of the present leader, with its owner and labels. Undefined when nobody leads. */
  leader(name: string, options: CallOptions = {}): Promise<Lock | undefined> {
    return leader(this.locks, name, options);
  }

  /**
   * Read-modify-write of a small file, with optimistic concurrency: after a concurrent change, the file is read and
   * `transform` runs again, so it should have no side effects. If it throws, nothing is written.
   */
  update(
    path: string,
    transform: (bytes: Uint8Array) => Content | Promise<Content>,
    options: UpdateOptions = {},
  ): Promise<Updated> {
    return update(this, this.#turns, path, transform, this.#onVolume(options));
  }

  /** `update` for text. Bytes that are not UTF-8 throw a TypeError. */
  async updateText(
    path: string,
    transform: (text: string) => string | Promise<string>,
    options: UpdateOptions = {},
  ): Promise<Updated & { readonly text: string }> {
    let text = "";
    const inText = async (bytes: Uint8Array): Promise<string> => {
      text = await transform(textIn(bytes, path));
      return text;
    };
    return { ...(await update(this, this.#turns, path, inText, this.#onVolume(options))), text };
  }

  /**
   * Opens a file of any size as a stream. Its content is complete only once the iteration has ended without an error.
   */
  async download(path: string, options: ReadOptions = {}): Promise<Download> {
    checkPointKeys(options, "use history.download");
    const request = { volume: this.#volume(options), path, ...rangeOf(options) };
    const start = () => this.#channel.serverStream(FileOpsService.method.readFile, request);
    return this.#open(path, options, start, this.#resumption(path, options));
  }

  /**
   * Yields the changes of a file or tree as they are committed, in order for each path, until `signal` is aborted. The
   * first message comes at once: every change committed after it is reported. After a broken connection the watch
   * resumes by itself.
   */
  watch(path = "", options: FileWatchOptions = {}): AsyncGenerator<WatchFilesResponse> {
    return watchFiles(this.#channel, this.#volume(options), path, options);
  }

  /**
   * Like `watch`, but yields only changes, each at least once. Throws WATCH_GAP if changes may have been missed. The
   * watch starts only when the iteration does, and `onStarted` is called once it is active.
   */
  changes(path = "", options: ChangesOptions = {}): AsyncGenerator<WatchedChange> {
    return changesIn(this.watch(path, options), path, options);
  }

  /** The revisions of a path, newest first, over all pages. With `recursive`, the newest one of each path below it. */
  async *revisions(path: string, options: RevisionsOptions = {}): AsyncGenerator<Revision> {
    const { recursive: tree = false, pageSize = PAGE_SIZE, follow = false } = options;
    const request = { volume: this.#volume(options), path, tree, pageSize, follow };
    const ask = (pageToken: string) =>
      this.call(RecoveryService.method.listRevisions, { ...request, pageToken }, options);
    for await (const page of pages(ask)) yield* revisionsIn(page, options);
  }

  /** Reads the content of a revision into memory. Revision 0 is the newest. */
  async readRevision(
    path: string,
    revision: number | bigint,
    options: WholeReadOptions = {},
  ): Promise<{ bytes: Uint8Array; revision: Revision }> {
    const request = { volume: this.#volume(options), path, revision: BigInt(revision), ...rangeOf(options) };
    const start = () => this.#channel.serverStream(RecoveryService.method.readRevision, request);
    const { bytes, header } = await this.#whole(path, options, start);
    return { bytes, revision: present(header.revision) };
  }

  /** Opens a revision of any size as a stream, also of a file that is deleted by now. Revision 0 is the newest. */
  downloadRevision(path: string, revision: number | bigint, options: ReadOptions = {}): Promise<Download> {
    const request = { volume: this.#volume(options), path, revision: BigInt(revision), ...rangeOf(options) };
    const start = () => this.#channel.serverStream(RecoveryService.method.readRevision, request);
    return this.#open(path, options, start, this.#resumption(path, options));
  }

  /** Lists incidents (what went wrong, and what became of it), newest first, over all pages. */
  async *incidents(options: IncidentsOptions = {}): AsyncGenerator<Incident> {
    const { unresolvedOnly = false, pageSize = PAGE_SIZE } = options;
    const request = { volume: this.#volume(options), unresolvedOnly, pageSize };
    const ask = (pageToken: string) =>
      this.call(RecoveryService.method.listIncidents, { ...request, pageToken }, options);
    for await (const page of pages(ask)) yield* page.incidents;
  }

  /**
   * Closes an alarm, an incident that reports mass deletion or damage. This also deletes the snapshots from before the
   * damage that were kept for the alarm.
   */
  async closeIncident(incidentId: string, options: CallOptions = {}): Promise<Incident> {
    const request = { volume: this.#volume(options), incidentId };
    return present((await this.call(RecoveryService.method.closeIncident, request, options)).incident);
  }

  /** Yields incidents as they happen, from now or after `resumeToken`, until `signal` is aborted. Resumes by itself. */
  watchEvents(options: EventsOptions = {}): AsyncGenerator<WatchEventsResponse> {
    return watchEvents(this.#channel, this.#volume(options), options);
  }

  /**
   * Drains a replica: it finishes the changes under way, then its process ends. `incarnation` is the unique id of that
   * process, so a retried call cannot drain a restarted replica. `reason` is written to the replica's log.
   */
  drain(incarnation: string, reason: string, options: DrainOptions = {}): Promise<DrainReplicaResponse> {
    const { drainWaitMs } = options;
    const wait = drainWaitMs === undefined ? {} : { drainWait: durationFromMs(drainWaitMs) };
    const deadlineMs = (options.deadlineMs ?? this.#options.deadlineMs ?? DEADLINE_MS) + (drainWaitMs ?? 0);
    return this.call(AdminService.method.drainReplica, { incarnation, reason, ...wait }, { ...options, deadlineMs });
  }

  /**
   * Makes any other unary call by its generated descriptor: `client.call(AdminService.method.getReport, {})`. The call
   * is repeated while the service is UNAVAILABLE, so a request that changes something must carry a request id, in its
   * `options.requestId`.
   */
  call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    options: CallOptions = {},
  ): Promise<MessageShape<O>> {
    return this.#channel.unary(method, request, this.#context(options, undefined));
  }

  /**
   * Ends watches, downloads, lock waits and renewals, and closes the connection. Other calls that were sent finish.
   * `lead` releases its lock once its work has ended.
   */
  close(): void {
    this.#channel.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  protected calling(options: ChangeOptions): Calling {
    return {
      channel: this.#channel,
      volume: this.#volume(options),
      chunkBytes: this.#chunkBytes,
      idleMsMax: this.#channel.idleMsMax,
      answerMsMax: this.#deadlineMs(options),
      change: this.#change,
      open: (path, start, skipsDigest) => this.#open(path, options, start, undefined, skipsDigest),
    };
  }

  /** Asks the current replica for its health. */
  health(options: CallOptions = {}): Promise<Health> {
    return health(this, options);
  }

  readonly #change: Change = async (method, options, request) => {
    const carried = { volume: this.#volume(options), options: mutationOptions(options, this.#channel.umask) };
    const message = request(carried);
    return this.#channel.locks.under({ volume: carried.volume, paths: pathsIn(message) }, options, (fencing) => {
      // The choice of lock depends on the paths, which are known only after `message` is built. `message` references
      // `carried.options`, so setting the lock ids here updates the request.
      carried.options.lockId = fencing.lockId ?? "";
      carried.options.fencingLockIds = fencing.fencingLockIds;
      return this.#channel.unary(method, message, this.#context(options, carried.options.requestId));
    });
  };

  #open(
    path: string,
    { signal, deadlineMs }: CallOptions,
    start: () => Parameters<typeof Download.open>[0],
    resumption?: Resumption,
    skipsDigest?: boolean,
  ): Promise<Download> {
    const options = { path, idleMsMax: this.#channel.idleMsMax, signal, skipsDigest };
    const attempt = () => Download.open(this.#channel.untilClosed(start()), options, resumption);
    return this.#channel.repeated(signal, attempt, this.#within(deadlineMs));
  }

  #resumption(path: string, options: ReadOptions): Resumption {
    const open: Resumption["open"] = (revision, range) => {
      const rest = { ...options, ...range };
      return revision === 0n ? this.download(path, rest) : this.downloadRevision(path, revision, rest);
    };
    return { retry: this.#channel.retry(), open };
  }

  #whole(
    path: string,
    { signal, deadlineMs, bytesMax = WHOLE_BYTES_MAX }: WholeReadOptions,
    start: () => Parameters<typeof receiveWhole>[0],
  ): Promise<Whole> {
    const options = { path, idleMsMax: this.#channel.idleMsMax, signal, bytesMax };
    return this.#channel.repeated(signal, () => receiveWhole(start(), options), this.#within(deadlineMs));
  }

  /** A deadline does not end a stream of content, but it limits the repeats. */
  #within(deadlineMs = Number.POSITIVE_INFINITY): Partial<RetryPolicy> {
    return { timeMsMax: Math.min(this.#channel.policy.timeMsMax, deadlineMs) };
  }

  #context(options: ChangeOptions, requestId: string | undefined): CallContext {
    return { deadlineMs: this.#deadlineMs(options), signal: options.signal, requestId };
  }

  protected forTree<Options extends ChangeOptions>(options: Options): Options {
    const isDefault = options.deadlineMs === undefined && (this.#options.deadlineMs ?? DEADLINE_MS) === DEADLINE_MS;
    return isDefault ? { ...options, deadlineMs: TREE_DEADLINE_MS } : options;
  }

  #deadlineMs({ deadlineMs, lockWaitMs }: ChangeOptions): number {
    return deadlineMs ?? (this.#options.deadlineMs ?? DEADLINE_MS) + (lockWaitMs ?? 0);
  }

  #onVolume<Options extends CallOptions>(options: Options): Options {
    return { ...options, volume: this.#volume(options) };
  }

  #volume({ volume }: CallOptions): string {
    return volume ?? this.#options.volume ?? "";
  }
}
