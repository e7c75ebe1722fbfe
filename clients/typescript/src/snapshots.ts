import { durationFromMs } from "@bufbuild/protobuf/wkt";
import type { CallOptions } from "./call-options.js";
import { present } from "./change.js";
import type { Channel } from "./channel.js";
import { follow } from "./follow.js";
import {
  type CreateSnapshotResponse,
  type Snapshot,
  type SnapshotProgress,
  SnapshotService,
} from "./gen/safefile/v1/snapshot_service_pb.js";
import type { Call } from "./locks.js";
import { pages } from "./pages.js";
import { checkDryRun, guard } from "./refusal.js";
import { newRequestId } from "./request-id.js";

/**
 * The options of `Snapshots.create`. That call first *captures* the tree: it scans it and stores what other programs
 * have written. This can take very long, so there is no deadline. Use `signal` to cancel the call.
 */
export interface SnapshotOptions extends Pick<CallOptions, "signal" | "volume"> {
  /** The snapshot is deleted this long after it is made. Default: never. */
  readonly lifetimeMs?: number;
  /** Globs, relative to the path, of what is no part of the snapshot. One without a slash matches at any depth. */
  readonly exclude?: readonly string[];
  /** Stored with the snapshot, for `list` and `find`. At most 16. No secrets. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** Do not capture the tree first. The snapshot then lacks what other programs have written since the last capture. */
  readonly skipCapture?: boolean;
  /** A lock of the caller on the tree, under which the capture acts. */
  readonly lockId?: string;
  /** The idempotency key, which makes it safe to retry the whole call. Default: a new UUID. */
  readonly requestId?: string;
  /** Called every second while the call lasts. */
  readonly onProgress?: (progress: SnapshotProgress) => void | Promise<void>;
}

/** The options of `Snapshots.list` and `Snapshots.find`. A deadline holds for each page. */
export interface SnapshotListOptions extends CallOptions {
  /** Only the snapshots that have all these labels. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** Only the snapshots whose names begin with this. */
  readonly namePrefix?: string | undefined;
  readonly newestFirst?: boolean;
  /** How many snapshots one call fetches. Default and most: 1,000. */
  readonly pageSize?: number | undefined;
}

export type SnapshotMade = Pick<
  CreateSnapshotResponse,
  "progress" | "leftOut" | "replayed" | "unsteadyPaths" | "warnings"
> & {
  readonly snapshot: Snapshot;
};

/**
 * How often `create` resumes after a broken stream. The normal retry limit is not enough, because each progress message
 * resets it. A call that always fails after some progress would be retried for ever.
 */
const INTERRUPTIONS_MAX = 8;

const PAGE_SIZE = 1_000;

/** The RPC descriptors. This is a function, so that the CLI does not build them at startup unless it needs them. */
const methods = () => SnapshotService.method;

/** Named states of trees; `client.snapshots`. The path "" is the whole volume. */
export class Snapshots {
  readonly #channel: Channel;
  readonly #call: Call;
  readonly #volumeOf: (options: CallOptions) => string;

  constructor(channel: Channel, call: Call, volumeOf: (options: CallOptions) => string) {
    this.#channel = channel;
    this.#call = call;
    this.#volumeOf = volumeOf;
  }

  /**
   * Captures a tree and gives its state a name. After a broken connection it resumes, at any replica. Check
   * `snapshot.leftOutCount` in the answer: the snapshot is made also if the capture has to leave entries out.
   */
  async create(path: string, name: string, options: SnapshotOptions = {}): Promise<SnapshotMade> {
    checkDryRun(options);
    const { lifetimeMs, exclude = [], skipCapture, signal, onProgress } = options;
    const volume = this.#volumeOf(options);
    const request = {
      ...{ volume, path, name, exclude: [...exclude], skipCapture, labels: { ...options.labels } },
      lifetime: lifetimeMs === undefined ? undefined : durationFromMs(lifetimeMs),
      lockId: this.#channel.locks.fencing({ volume, paths: [path] }, guard("lock_id", options.lockId)).lockId,
      requestId: guard("request_id", options.requestId) ?? newRequestId(),
    };
    let interruptions = 0;
    const followed = {
      method: methods().createSnapshot,
      from: "",
      request: () => request,
      positionOf: () => (interruptions < INTERRUPTIONS_MAX ? "" : undefined),
      onInterrupted: () => void interruptions++,
    };
    let last: CreateSnapshotResponse | undefined;
    try {
      for await (last of follow(this.#channel, followed, signal))
        if (last.progress && !last.snapshot) await onProgress?.(last.progress);
    } catch (error) {
      throw this.#channel.locks.noticed(error);
    }
    const { snapshot, progress, leftOut, replayed, unsteadyPaths, warnings } = present(last);
    return { snapshot: present(snapshot), progress, leftOut, replayed, unsteadyPaths, warnings };
  }

  /** Returns the snapshot with this name. Fails with BACKUP_VERSION if there is none. */
  async get(name: string, options: CallOptions = {}): Promise<Snapshot> {
    const request = { volume: this.#volumeOf(options), name };
    return present((await this.#call(methods().getSnapshot, request, options)).snapshot);
  }

  /** Lists the snapshots of `path`, of the directories above it, and of the paths below it, oldest first. */
  async list(path = "", options: SnapshotListOptions = {}): Promise<Snapshot[]> {
    const all: Snapshot[] = [];
    for await (const snapshot of this.find(path, options)) all.push(snapshot);
    return all;
  }

  /** Yields what `list` returns. It fetches each page when the one before is used up, so you can stop early. */
  async *find(path = "", options: SnapshotListOptions = {}): AsyncGenerator<Snapshot> {
    const { labels, namePrefix, newestFirst } = options;
    const pageSize = options.pageSize || PAGE_SIZE;
    const request = { volume: this.#volumeOf(options), path, labels: { ...labels }, namePrefix, newestFirst, pageSize };
    const ask = (pageToken: string) => this.#call(methods().listSnapshots, { ...request, pageToken }, options);
    for await (const page of pages(ask)) yield* page.snapshots;
  }

  /** Returns the snapshot that it has deleted. Fails with BACKUP_VERSION when there is none of that name. */
  async delete(name: string, options: CallOptions = {}): Promise<Snapshot> {
    checkDryRun(options);
    const snapshot = await this.get(name, options);
    // Send the snapshot's id, too, so that a retry cannot delete a newer snapshot with the same name.
    const request = { volume: this.#volumeOf(options), name, snapshotId: snapshot.snapshotId };
    await this.#call(methods().deleteSnapshot, request, options);
    return snapshot;
  }
}
