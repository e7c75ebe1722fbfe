import type { CallOptions } from "./call-options.js";
import { present } from "./change.js";
import type { Channel } from "./channel.js";
import { follow } from "./follow.js";
import { type TreeJob, TreeJobAction, TreeService } from "./gen/safefile/v1/tree_service_pb.js";
import type { Call } from "./locks.js";
import { pages } from "./pages.js";
import { checkDryRun, guard } from "./refusal.js";
import { newRequestId } from "./request-id.js";

/** What a tree job does. */
export type TreeWork =
  | { readonly action: "remove"; readonly path: string }
  | {
      readonly action: "move" | "copy";
      readonly path: string;
      readonly target: string;
      /**
       * Merge into directories that already exist at the target, for example to continue an interrupted job. Existing
       * files are never replaced.
       */
      readonly merge?: boolean;
    };

export interface TreeJobOptions extends CallOptions {
  /** The idempotency key, which makes it safe to retry the whole call. Default: a new UUID. */
  readonly requestId?: string;
  /** A lock of the caller, under which the job acts. */
  readonly lockId?: string;
  readonly priority?: number;
  readonly labels?: Readonly<Record<string, string>>;
}

export interface TreeJobRunOptions extends TreeJobOptions {
  /** Called with each state of the job, also the first and the last. */
  readonly onProgress?: (job: TreeJob) => void | Promise<void>;
}

export interface TreeJobsOptions extends CallOptions {
  /** Only jobs that have not ended. */
  readonly activeOnly?: boolean;
  readonly pageSize?: number;
}

/** The RPC descriptors. This is a function, so that the CLI does not build them at startup unless it needs them. */
const methods = () => TreeService.method;

/** Jobs that move, delete or copy a tree of any size in batches; `client.treeJobs`. */
export class TreeJobs {
  readonly #channel: Channel;
  readonly #call: Call;
  readonly #deadlineMs: number;
  readonly #volumeOf: (options: CallOptions) => string;

  constructor(channel: Channel, call: Call, volumeOf: (options: CallOptions) => string, deadlineMs: number) {
    this.#deadlineMs = deadlineMs;
    this.#channel = channel;
    this.#call = call;
    this.#volumeOf = volumeOf;
  }

  /** Starts a job. Each of its batches is atomic; the whole is not. */
  async start(work: TreeWork, options: TreeJobOptions = {}): Promise<TreeJob> {
    checkDryRun(options);
    const request = {
      volume: this.#volumeOf(options),
      path: work.path,
      action: { move: TreeJobAction.MOVE, remove: TreeJobAction.DELETE, copy: TreeJobAction.COPY }[work.action],
      ...(work.action !== "remove" && { targetPath: work.target, merge: work.merge }),
      requestId: guard("request_id", options.requestId) ?? newRequestId(),
      lockId: guard("lock_id", options.lockId),
      fencingLockIds: this.#channel.locks.fencingLockIds,
      umask: this.#channel.umask,
      priority: options.priority,
      labels: { ...options.labels },
    };
    const { deadlineMs = this.#deadlineMs, signal } = options;
    const context = { deadlineMs, signal, requestId: request.requestId };
    return present((await this.#channel.unary(methods().startTreeJob, request, context)).job);
  }

  /** Starts a job and waits for its end. Only the state SUCCEEDED means that all of it is done. */
  async run(work: TreeWork, options: TreeJobRunOptions = {}): Promise<TreeJob> {
    const paths = work.action === "remove" ? [work.path] : [work.path, work.target];
    const { lockId } = this.#channel.locks.fencing({ volume: this.#volumeOf(options), paths }, options.lockId);
    let job = await this.start(work, { ...options, lockId });
    for await (job of this.watch(job.jobId, options)) await options.onProgress?.(job);
    return job;
  }

  async get(jobId: string, options: CallOptions = {}): Promise<TreeJob> {
    return present((await this.#call(methods().getTreeJob, { jobId }, options)).job);
  }

  /** The jobs, newest first, over all pages. */
  async *list(options: TreeJobsOptions = {}): AsyncGenerator<TreeJob> {
    const { activeOnly = false, pageSize = 0 } = options;
    const request = { volume: this.#volumeOf(options), activeOnly, pageSize };
    for await (const page of pages((pageToken) =>
      this.#call(methods().listTreeJobs, { ...request, pageToken }, options),
    ))
      yield* page.jobs;
  }

  /** Yields each state of a job until it ends. After a broken connection it resumes. */
  async *watch(jobId: string, { signal }: Pick<CallOptions, "signal"> = {}): AsyncGenerator<TreeJob> {
    const followed = { method: methods().watchTreeJob, from: "", request: () => ({ jobId }), positionOf: () => "" };
    for await (const { job } of follow(this.#channel, followed, signal)) yield present(job);
  }

  /** Asks a job to stop. The batches that are done stay. */
  async cancel(jobId: string, options: CallOptions = {}): Promise<TreeJob> {
    return present((await this.#call(methods().cancelTreeJob, { jobId }, options)).job);
  }
}
