import { constants } from "node:fs";
import { hasEntries } from "../model/acl.js";
import { specialBitsFor } from "../model/content.js";
import { allOf } from "../model/each.js";
import type { FileCalls } from "./calls.js";
import { pastLease } from "./kernel-lease.js";
import { OPEN_PLAIN, setXattr } from "./native.js";
import { copyFile, fdatasync, ftruncate, give, some, statfs, writev } from "./pool.js";
import { setAcl } from "./rights.js";
import {
  type Attributes,
  codeOf,
  DurabilityError,
  type Handle,
  type Inspected,
  type Name,
  type Stat,
  XattrRefusedError,
} from "./volume.js";

/** A volume with fewer free blocks counts as full. */
const BLOCKS_FREE_MIN = 16;
const CLOSED = -1;

/** Called at once for every flush that failed, and every close that may have lost data, whichever caller made it (I10). */
export type OnDurabilityError = (error: DurabilityError) => void;

export function failed(onDurabilityError: OnDurabilityError, cause: unknown): DurabilityError {
  const error = new DurabilityError(cause);
  onDurabilityError(error);
  return error;
}

/**
 * Closes a file that nothing was written to. Network file systems report a lost server here, too, but no data is lost.
 */
export const release = (calls: Pick<FileCalls, "close">, fd: number): Promise<void> =>
  calls.close(fd).catch(() => undefined);

/** An open file of the real file system. */
export class PosixHandle implements Handle {
  private syncing: Promise<void> | undefined;

  constructor(
    private readonly calls: FileCalls,
    public fd: number,
    private readonly onDurabilityError: OnDurabilityError,
    /**
     * Whether all that was written is durable, so that a failed close loses nothing. True from the start only for a file
     * that is open for reading: the close of another one may report what an earlier handle wrote.
     */
    private isFlushed: boolean,
  ) {}

  /** Ends a call that writes. A flush that began before this end may have missed it. */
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
    // A short write: go on one buffer after the other, from where the kernel stopped.
    await this.write(Buffer.concat(buffers).subarray(bytesWritten), position + bytesWritten);
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    let done = 0;
    while (done < into.length) {
      const bytesRead = await this.calls.read(this.fd, into.subarray(done), position + done);
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return done;
  }

  async setAttributes(attributes: Attributes): Promise<void> {
    const { owner } = attributes;
    await this.setXattrs(attributes);
    // None depends on another, so they travel together. All have ended when this ends, also after an error: the caller
    // may close the descriptor then, and its number may become another file's.
    await allOf([
      // Only root may give files away. Otherwise the file stays the service's own, as with any editor.
      owner && give(this.fd, owner),
      this.calls.fchmod(this.fd, attributes.mode & 0o777),
      this.calls.futimens(this.fd, attributes.mtimeNs),
    ]);
    if (attributes.specialBits) await this.setSpecialBits(attributes);
  }

  /** A write and a change of the owner would clear them (chmod(2), chown(2)). */
  private async setSpecialBits(attributes: Attributes): Promise<void> {
    const { owner } = await this.stat();
    await this.calls.fchmod(this.fd, (attributes.mode & 0o777) | specialBitsFor(attributes, owner));
  }

  private async setXattrs({ xattrs = {}, acl }: Attributes): Promise<void> {
    for (const [name, value] of Object.entries(xattrs))
      await setXattr(this.fd, `user.${name}`, value).catch((error: unknown) => this.refuseXattr(error));
    // Last, because it may take the right to write from the owner, who needs that for the others.
    if (acl && hasEntries(acl)) await setAcl(this.fd, "access", acl);
  }

  async fill(bytes: Uint8Array, attributes: Attributes): Promise<Inspected> {
    await this.setXattrs(attributes);
    const { owner, mode, mtimeNs, isNow } = attributes;
    const filled = await this.writing(this.calls.fill(this.fd, { bytes, owner, mode: mode & 0o777, mtimeNs, isNow }));
    if (!attributes.specialBits) return filled;
    await this.setSpecialBits(attributes);
    return { ...filled, stat: await this.stat() };
  }

  /**
   * Tells an attribute that the file system refuses from a full volume. Few file systems take as many bytes as the
   * kernel, and ext4 says ENOSPC although it has space.
   */
  private async refuseXattr(error: unknown): Promise<never> {
    const code = codeOf(error) ?? "";
    const hasSpace = code === "ENOSPC" && (await statfs(`/proc/self/fd/${this.fd}`)).bavail > BLOCKS_FREE_MIN;
    if (hasSpace || ["E2BIG", "ERANGE", "ENOTSUP", "EOPNOTSUPP"].includes(code)) throw new XattrRefusedError(error);
    throw error;
  }

  async copyFrom(source: Name): Promise<void> {
    const from = await pastLease(() => this.calls.open(source.at, constants.O_RDONLY | OPEN_PLAIN));
    try {
      // By descriptor: by its name, a staged file that was fenced meanwhile would be created a second time.
      const target = `/proc/self/fd/${this.fd}`;
      await this.writing(copyFile(`/proc/self/fd/${from}`, target, constants.COPYFILE_FICLONE));
      // The copy has got the mode of its source, which may forbid to set extended attributes.
      await this.calls.fchmod(this.fd, 0o600);
    } finally {
      await release(this.calls, from);
    }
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
      throw failed(this.onDurabilityError, error);
    }
  }

  async sync(): Promise<void> {
    this.isFlushed = true;
    try {
      await fdatasync(this.fd);
    } catch (error) {
      throw failed(this.onDurabilityError, error);
    }
  }

  /** The file is closed, with or without `error`. Its number may be another file's by now. */
  closed(error?: unknown): void {
    this.fd = CLOSED;
    if (error !== undefined && !this.isFlushed) failed(this.onDurabilityError, error);
  }

  /** Never throws: a failed close that may lose data goes to `onDurabilityError`, which ends the incarnation. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.fd === CLOSED) return;
    // Otherwise the flush might meet another file that has got the descriptor's number.
    await this.syncing?.catch(() => undefined);
    await this.calls.close(this.fd).catch((error: unknown) => this.closed(error));
  }
}
