import assert from "node:assert/strict";
import { constants } from "node:fs";
import { allOf } from "../model/async/each.js";
import { allowedForOwner, hasExtendedAttributes } from "../model/attributes/file-metadata.js";
import { withoutGroup } from "../model/attributes/lost-group.js";
import { readCachedSync, stopAtime } from "./cached-read.js";
import type { FileCalls } from "./calls.js";
import { pastLease } from "./kernel-lease.js";
import { OPEN_PLAIN } from "./native.js";
import { setNoDump } from "./no-dump.js";
import { copyFile, fdatasync, ftruncate, setModeAndOwner, setOwner, some, writev } from "./pool.js";
import { awaitWrites } from "./scan/untouched.js";
import {
  type Attributes,
  codeOf,
  DurabilityError,
  type FencedWrite,
  type Handle,
  type Inspected,
  type Name,
  type Stat,
  type WriteOutcome,
} from "./volume.js";
import { earlyWritesOf, lateWritesOf, modeAfter, writeXattrs } from "./xattr-writes.js";

const CLOSED = -1;

/**
 * Called as soon as an fsync fails, or a close that may have lost data. The replica thus learns of the failure even if
 * the code that made the call swallows the error (I10).
 */
export type OnDurabilityError = (error: DurabilityError) => void;

export function durabilityFailure(onDurabilityError: OnDurabilityError, cause: unknown): DurabilityError {
  const error = new DurabilityError(cause);
  onDurabilityError(error);
  return error;
}

/**
 * Closes a file that was not written to, and ignores errors. The close can fail on a network file system whose server
 * is gone, but no data is lost.
 */
export const release = (calls: Pick<FileCalls, "close">, fd: number): Promise<void> =>
  calls.close(fd).catch(() => undefined);

const isDropped = (error: unknown): boolean => ["ESTALE", "ENOENT"].includes(codeOf(error) ?? "");

/** An open file of the real file system. */
export class PosixHandle implements Handle {
  /** Sees the error of a failed read, and throws it. */
  onReadError: ((error: unknown) => never) | undefined;
  private syncing: Promise<void> | undefined;
  private hasNoAtime: boolean | undefined;
  private isRevocable = false;

  constructor(
    private readonly calls: FileCalls,
    public fd: number,
    private readonly onDurabilityError: OnDurabilityError,
    /**
     * Whether all writes are durable, so that a failed close loses nothing. For a writable descriptor it starts as
     * false even before any write, because its close may report a failed write-back from an earlier handle of the file.
     */
    private isFlushed: boolean,
    /** Whether the descriptor has O_DSYNC, so that each write was durable when it returned. */
    private readonly isSynchronous = false,
  ) {}

  /** Another host may remove an open file, as logrotate does. Its flush and close then fail without losing a write. */
  private losesNothing(error: unknown): boolean {
    return this.isSynchronous && isDropped(error);
  }

  makeRevocable(): void {
    this.isRevocable = true;
  }

  /**
   * Awaits a write, and then clears `isFlushed`. Clearing it earlier would be wrong: an fsync that starts during the
   * write sets the flag, but may not cover these bytes.
   */
  private async writing<T>(call: Promise<T>): Promise<T> {
    try {
      return await call;
    } finally {
      this.isFlushed = false;
    }
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    let done = 0;
    while (done < bytes.length) {
      done += some(await this.writing(this.calls.write(this.fd, bytes.subarray(done), position + done)));
    }
  }

  async writeAll(buffers: Uint8Array[], position: number): Promise<void> {
    const sizeBytes = buffers.reduce((sum, each) => sum + each.length, 0);
    const { bytesWritten } = await this.writing(writev(this.fd, buffers, position));
    if (bytesWritten === sizeBytes) return;
    // After a short write, join the buffers and write the remaining bytes.
    await this.write(Buffer.concat(buffers).subarray(bytesWritten), position + bytesWritten);
  }

  async append(bytes: Uint8Array, untilMs: number): Promise<number | "fenced"> {
    assert(this.calls.writeBefore, "a local volume appends by a fenced write");
    // A file server learns of O_APPEND only from an open.
    const flags = constants.O_WRONLY | constants.O_APPEND | constants.O_DSYNC;
    const fd = await this.calls.open(`/proc/self/fd/${this.fd}`, flags);
    try {
      const written = await this.calls.writeBefore(fd, bytes, untilMs);
      return written === "fenced" ? written : some(written);
    } finally {
      await release(this.calls, fd);
    }
  }

  async writeFrom({ source, live, ...range }: FencedWrite): Promise<WriteOutcome> {
    assert(source instanceof PosixHandle && this.calls.mappedWrite, "only a local volume can fence a write");
    const outcome = await this.writing(
      this.calls.mappedWrite({ ...range, target: this.fd, source: source.fd, at: live.at }),
    );
    if (typeof outcome === "object")
      throw durabilityFailure(this.onDurabilityError, Object.assign(new Error(outcome.message), outcome));
    return typeof outcome === "number" ? some(outcome) : outcome;
  }

  async awaitWrites(): Promise<void> {
    await awaitWrites(this.fd);
    // On XFS it is a read that waits.
    await this.read(Buffer.alloc(1), 0);
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    let done = 0;
    while (done < into.length) {
      const bytesRead = await this.calls.read(this.fd, into.subarray(done), position + done).catch(this.onReadError);
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return done;
  }

  readCached(into: Uint8Array, position: number): boolean {
    this.hasNoAtime ??= stopAtime(this.fd);
    return this.hasNoAtime && readCachedSync(this.fd, into, position);
  }

  async setAttributes(wanted: Attributes): Promise<void> {
    const attributes = wanted.isGroupBound ? await this.setGroup(wanted) : wanted;
    const { owner } = attributes;
    const mode = await this.setEarly(attributes);
    // Run these independent calls concurrently. `allOf` waits for all of them even if one fails. Otherwise the caller
    // could close the descriptor, and a pending call could hit another file that reuses its number.
    await allOf([
      // Only root may change the owner. Without that right, the file keeps the service's user as its owner.
      owner && setOwner(this.fd, owner),
      this.calls.fchmod(this.fd, mode),
      this.calls.futimens(this.fd, attributes.mtimeNs),
    ]);
    await this.setLate(attributes, mode);
  }

  /**
   * Sets the file's group, and returns the attributes to apply. If the group cannot be set, the group permissions in
   * the result are reduced, because they would otherwise apply to the wrong group.
   */
  private async setGroup(wanted: Attributes): Promise<Attributes> {
    if (!wanted.owner) return wanted;
    const { gid } = wanted.owner;
    await setOwner(this.fd, { uid: -1, gid });
    return (await this.stat()).owner.gid === gid ? wanted : withoutGroup(wanted);
  }

  /**
   * Sets the extended attributes that must precede chown and chmod, and returns the mode to apply. If the ACL was
   * refused, that mode is reduced, so that nobody gains access that the ACL would have denied.
   */
  private async setEarly(attributes: Attributes): Promise<number> {
    const mode = attributes.mode & 0o777;
    if (attributes.isNoDump) await setNoDump(this.fd);
    if (!hasExtendedAttributes(attributes)) return mode;
    const refused = await writeXattrs(this.fd, earlyWritesOf(attributes), attributes.demandsXattrs);
    return modeAfter(mode, attributes.acl, refused);
  }

  /**
   * Sets the special mode bits and the attributes that a write, chown or chmod would clear. So it must run after those
   * calls. Returns false if there was nothing to set.
   */
  private async setLate(attributes: Attributes, mode: number): Promise<boolean> {
    if (!attributes.specialBits && lateWritesOf(attributes).length === 0) return false;
    const allowed = allowedForOwner(attributes, (await this.stat()).owner);
    await writeXattrs(this.fd, lateWritesOf(allowed));
    // Setting an NFSv4 ACL also changes the mode. The requested mode takes precedence, so set it again.
    if (allowed.specialBits || (await this.stat()).mode !== mode)
      await this.calls.fchmod(this.fd, mode | (allowed.specialBits ?? 0));
    return true;
  }

  async fill(bytes: Uint8Array, wanted: Attributes, isWritten = false): Promise<Inspected> {
    const attributes = wanted.isGroupBound ? await this.setGroup(wanted) : wanted;
    const mode = await this.setEarly(attributes);
    const { owner, mtimeNs, isNow } = attributes;
    const filling = { bytes, owner, mode, mtimeNs, isNow };
    const filled = isWritten
      ? await setModeAndOwner(this.fd, filling, await this.inspect(bytes.length))
      : await this.writing(this.calls.fill(this.fd, filling));
    return (await this.setLate(attributes, mode)) ? { ...filled, stat: await this.stat() } : filled;
  }

  async copyFrom(source: Name): Promise<void> {
    const from = await pastLease(() => this.calls.open(source.at, constants.O_RDONLY | OPEN_PLAIN));
    try {
      // Address the target by its descriptor. Another writer cancels (fences) an operation by unlinking its staged
      // file. A copy by path would create the file again, and so undo the cancellation.
      const target = `/proc/self/fd/${this.fd}`;
      await this.writing(copyFile(`/proc/self/fd/${from}`, target, constants.COPYFILE_FICLONE));
      // copyFile has copied the source's mode. Make the file writable, which setting extended attributes requires.
      await this.calls.fchmod(this.fd, 0o600);
    } finally {
      await release(this.calls, from);
    }
  }

  setMode(mode: number): Promise<void> {
    return this.calls.fchmod(this.fd, mode);
  }

  setTime(mtimeNs: bigint): Promise<void> {
    return this.calls.futimens(this.fd, mtimeNs);
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.writing(ftruncate(this.fd, sizeBytes));
  }

  stat(): Promise<Stat> {
    return this.calls.fstat(this.fd);
  }

  inspect(sizeBytes: number): Promise<Inspected> {
    return this.calls.inspect(this.fd, sizeBytes);
  }

  beginSync(): void {
    this.syncing = this.sync();
    this.syncing.catch(() => undefined); // `writeBack` reports it
  }

  async writeBack(): Promise<void> {
    if (this.syncing) return await this.syncing;
    try {
      await this.calls.writeBack(this.fd);
    } catch (error) {
      throw durabilityFailure(this.onDurabilityError, error);
    }
  }

  async sync(file?: "expendable"): Promise<void> {
    this.isFlushed = true;
    try {
      await fdatasync(this.fd);
    } catch (error) {
      if (file && ["ENOSPC", "EDQUOT"].includes(codeOf(error) ?? "")) throw error;
      if (this.isRevocable && isDropped(error)) throw error;
      if (!this.losesNothing(error)) throw durabilityFailure(this.onDurabilityError, error);
    }
  }

  /**
   * Records that the descriptor was closed, and forgets its number, which the kernel may reuse. If the close failed
   * with `error` while writes were unflushed, that is reported as possible data loss.
   */
  closed(error?: unknown): void {
    this.fd = CLOSED;
    if (this.isRevocable && isDropped(error)) return;
    if (error !== undefined && !this.isFlushed && !this.losesNothing(error))
      durabilityFailure(this.onDurabilityError, error);
  }

  /** Never throws: a failed close that may lose data goes to `onDurabilityError`, which stops the replica. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.fd === CLOSED) return;
    // Wait for a pending fsync, which could otherwise hit another file that reuses the descriptor's number.
    await this.syncing?.catch(() => undefined);
    await this.calls.close(this.fd).catch((error: unknown) => this.closed(error));
  }
}
