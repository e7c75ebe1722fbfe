import { createHash } from "node:crypto";
import { types } from "node:util";
import { type ChangeOptions, mutationOptions } from "./call-options.js";
import { DATA_BYTES_MAX, present } from "./change.js";
import { changeTree, type TreeChanged, type TreeChangeOptions, type TreeSteps } from "./change-tree.js";
import type { UploadSource } from "./chunks.js";
import type { RemoveOptions, WriteOptions } from "./client-options.js";
import { bytesOf, type Content } from "./content.js";
import {
  type Appended,
  type AppendOptions,
  type AttributeOptions,
  append,
  type Edit,
  type PatchOptions,
  patch,
  setAttributes,
} from "./edits.js";
import type { MutationResult } from "./gen/safefile/v1/common_pb.js";
import { FileOpsService, type LeftOutEntry } from "./gen/safefile/v1/file_ops_service_pb.js";
import { HistoryCalls } from "./history-calls.js";
import { type LinkOptions, link } from "./links.js";
import { updateTimeOf } from "./modified-time.js";
import {
  type AdoptOptions,
  adopt,
  type CopyOptions,
  copy,
  type MakeDirectoryOptions,
  type Moved,
  type MoveOptions,
  makeDirectory,
  move,
} from "./moves.js";
import { type SourceMode, withSourceMode } from "./source-mode.js";
import { type Transacted, type TransactionOptions, type TransactionSource, transaction } from "./transaction.js";
import { type UploadOptions, upload } from "./upload.js";
import { type WriteAnswer, WriteMany, type WriteManyOptions, type WriteSource } from "./write-many.js";

/** The part of SafefileClient that changes files. */
export abstract class ChangeCalls extends HistoryCalls {
  /** Extends the default deadline for a change that may affect a whole directory. */
  protected abstract forTree<Options extends ChangeOptions>(options: Options): Options;

  /** Creates or replaces a file, with bytes or with a text in UTF-8. More than 1 MiB is sent as an upload. */
  async write(path: string, content: Content, options: WriteOptions = {}): Promise<MutationResult> {
    const bytes = bytesOf(content, path);
    const sha256 = createHash("sha256").update(bytes).digest();
    if (bytes.length > DATA_BYTES_MAX) return this.upload(path, bytes, { ...options, sha256 });
    const mode = options.mode === undefined ? {} : { mode: options.mode };
    const { result } = await this.calling(options).change(FileOpsService.method.writeFile, options, (carried) => ({
      ...carried,
      ...mode,
      ...updateTimeOf(options.modifiedTime),
      path,
      data: bytes,
      sha256,
    }));
    return present(result);
  }

  /**
   * Creates or replaces a file of any size. The source is read no faster than the server takes its bytes. When the
   * connection breaks, the upload resumes at the last byte that the server holds. For that, the client keeps up to
   * 16 MiB of a source that cannot be read again.
   *
   * Without `mode`, if the source is the stream of a local file, a file that the upload creates gets that file's mode.
   */
  async upload(path: string, source: UploadSource, options: UploadOptions = {}): Promise<MutationResult> {
    const isWhole = types.isUint8Array(source);
    const size = options.sizeBytes ?? (isWhole ? source.length : undefined);
    const sha256 = options.sha256 ?? (isWhole ? createHash("sha256").update(source).digest() : undefined);
    const { channel, volume, chunkBytes, idleMsMax, answerMsMax } = this.calling(options);
    const send = (from: UploadSource, copied: SourceMode) =>
      channel.locks.under({ volume, paths: [path] }, options, (fencing) => {
        const header = {
          volume,
          path,
          options: mutationOptions({ ...options, ...fencing, ...copied }, channel.umask),
          mode: options.mode ?? copied.mode,
          ...updateTimeOf(options.modifiedTime),
          ...(size === undefined ? {} : { sizeBytes: BigInt(size) }),
          ...(sha256 === undefined ? {} : { sha256 }),
        };
        return upload(from, options, { channel, chunkBytes, idleMsMax, answerMsMax, sizeBytes: size, header });
      });
    return isWhole || options.mode !== undefined ? send(source, {}) : withSourceMode(source, send);
  }

  /**
   * Sends many small writes on one stream. Each is answered as it commits, in any order. A write that fails does not
   * end the stream: its answer holds the error. `writes` is read at most `inFlight` writes, or 16 MiB, ahead of the
   * answers that the caller has consumed. When the stream breaks, unanswered writes are sent again with the same
   * request ids, so nothing is written twice.
   *
   * Every write taken from `writes` is answered once. If the service stays UNAVAILABLE or the signal is aborted, each
   * pending write is answered with that error, and then the error is thrown. If `writes` itself throws, its error is
   * thrown after the last answer.
   *
   * Leaving the loop early abandons the pending writes, which may or may not be committed. Two writes of one path may
   * commit in either order, so wait for the first answer before supplying the second write.
   */
  writeMany(writes: WriteSource<Content>, options: WriteManyOptions = {}): AsyncGenerator<WriteAnswer, void, void> {
    const { channel, volume } = this.calling(options);
    const many = new WriteMany(writes, options, {
      channel,
      volume,
      answerMsMax: ({ lockWaitMs }) => this.calling({ ...options, lockWaitMs }).answerMsMax,
    });
    return many.answers();
  }

  /** Adds 1 byte to 1 MiB at the end of a file, which is created if missing. Readers see all added bytes or none. */
  append(path: string, data: Content, options: AppendOptions = {}): Promise<Appended> {
    return append(this.calling(options).change, path, data, options);
  }

  /**
   * Replaces parts of an existing file. Readers see all edits or none. Give 1 to 1,000 edits, by rising offset, without
   * overlap, and with at most 1 MiB of data together. Pass the `etag` or `ifRevision` of the version that the offsets
   * refer to, because a concurrent change may move the bytes.
   */
  patch(path: string, edits: readonly Edit<Content>[], options: PatchOptions = {}): Promise<MutationResult> {
    return patch(this.calling(options).change, path, edits, options);
  }

  /** Changes mode, time or extended attributes of a file, as one revision. A directory takes no time. */
  setAttributes(path: string, options: AttributeOptions): Promise<MutationResult> {
    return setAttributes(this.calling(options).change, path, options);
  }

  /**
   * Moves a file or directory atomically, and makes missing parents of the target. A directory may hold at most
   * 125,000 entries, and nothing may be at its target. `etag` and `ifRevision` are about the source.
   */
  move(source: string, target: string, options: MoveOptions = {}): Promise<Moved> {
    return move(this.calling(options).change, source, target, this.forTree(options));
  }

  /** Copies a file, or one of its revisions, and makes missing parents of the target. */
  copy(source: string, target: string, options: CopyOptions = {}): Promise<MutationResult> {
    return copy(this.calling(options).change, source, target, options);
  }

  /**
   * Gives a valid name to a file whose name the service cannot use in a path. Listings omit such a file, and pass it to
   * the `onLeftOut` callback of `list`. Use that callback's argument as `entry`.
   */
  adopt(entry: Pick<LeftOutEntry, "directory" | "name">, options: AdoptOptions = {}): Promise<MutationResult> {
    return adopt(this.calling(options).change, entry, options);
  }

  /** Makes a directory and its missing parents. */
  makeDirectory(path: string, options: MakeDirectoryOptions = {}): Promise<MutationResult> {
    return makeDirectory(this.calling(options).change, path, options);
  }

  /** Makes a symbolic link at `path`, or replaces one atomically. A relative `target` counts from its directory. */
  link(path: string, target: string | Uint8Array, options: LinkOptions = {}): Promise<MutationResult> {
    return link(this.calling(options).change, path, target, options);
  }

  /**
   * Makes up to 1,000 changes on many paths: all are committed or none is, even after a crash. The steps come as a
   * `Transaction`, as a function that fills one, or as a list. All preconditions are about the state before the
   * transaction.
   *
   *     await client.transaction((tx) => tx.write("a", bytes, { ifRevision: 3 }).move("b", "c").check("d", { etag }));
   */
  transaction(steps: TransactionSource<Content>, options: TransactionOptions = {}): Promise<Transacted> {
    return transaction(this.calling(options).change, steps, options);
  }

  /**
   * A large transaction: changes up to 250,000 paths, with contents of any size. All changes are committed or none is,
   * even after a crash. The contents are sent before any path is locked, and a broken transfer is resumed. A later call
   * with the same `requestId` and steps resumes it, too, or returns the result of the first.
   */
  changeTree(steps: TreeSteps<Content>, options: TreeChangeOptions = {}): Promise<TreeChanged> {
    return changeTree(steps, options, this.calling(options));
  }

  /** Deletes a file. Its content stays readable as revision `backupRevision`. */
  async remove(path: string, options: RemoveOptions = {}): Promise<MutationResult> {
    const recursive = options.recursive ?? false;
    const { result } = await this.calling(options).change(
      FileOpsService.method.deleteFile,
      recursive ? this.forTree(options) : options,
      (carried) => ({
        ...carried,
        path,
        recursive,
      }),
    );
    return present(result);
  }
}
