import { createCipheriv, createDecipheriv, randomBytes } from "node:crypto";
import { constants, type FileHandle, open } from "node:fs/promises";
import { ulid } from "ulid";
import { stallDetector } from "../stall-detector.js";
import { historyOf, inHistory } from "../store/history-root.js";
import type { Name, Volume } from "../volume.js";

const CIPHER = "aes-256-ctr";
/** The size of the initialization vector that is stored in front of each encrypted write. */
export const IV_BYTES = 16;
/**
 * A temporary file that is unchanged for this long counts as left by a crash. The age is generous, because removing a
 * file that another host still has open would give that host ESTALE.
 */
const ORPHAN_AGE_MS = 7 * 24 * 3_600_000;

/**
 * An unlinked scratch file on the history's file system.
 *
 * It is encrypted with a key that exists only in this process, because it holds users' paths and NFS may keep it under
 * a hidden name after a crash. In plain text, it could reveal paths that the history has encrypted or purged.
 *
 * An I/O error here never stops the replica, because no durability guarantee depends on these bytes.
 */
export class TemporaryFile implements AsyncDisposable {
  private readonly key = randomBytes(32);

  private constructor(private readonly handle: FileHandle) {}

  static async create(volume: Volume): Promise<TemporaryFile> {
    const name = volume.control(inHistory(volume, `fenced/${ulid()}.spill`));
    await (await volume.create(name))[Symbol.asyncDispose]();
    // On a network volume, use O_DSYNC so that the write itself reports ENOSPC. The caller can then keep the bytes in
    // memory. With buffered writes, the error would come only after the caller has dropped them.
    const flags = constants.O_RDWR | (historyOf(volume).kind === "network" ? constants.O_DSYNC : 0);
    const file = new TemporaryFile(await stallDetector.watch(open(name.at, flags)));
    // A failed unlink is harmless: the file is removed later as an orphan (`isOrphan`).
    await volume.unlink(name).catch(() => undefined);
    return file;
  }

  /** Whether `name` is such a file that a crash has left. */
  static async isOrphan(volume: Volume, name: Name): Promise<boolean> {
    const stat = /(\.spill|\/\.(nfs|fuse_hidden)[0-9a-f]+)$/.test(name.at) && (await volume.stat(name));
    return !!stat && Date.now() - Number(stat.ctimeNs / 1_000_000n) > ORPHAN_AGE_MS;
  }

  async write(bytes: Uint8Array, at: number): Promise<void> {
    const iv = randomBytes(IV_BYTES);
    const stored = Buffer.concat([iv, createCipheriv(CIPHER, this.key, iv).update(bytes)]);
    for (let done = 0; done < stored.length; )
      done += (await stallDetector.watch(this.handle.write(stored, done, undefined, at + done))).bytesWritten;
  }

  async read(sizeBytes: number, at: number): Promise<Uint8Array> {
    const stored = Buffer.alloc(IV_BYTES + sizeBytes);
    for (let done = 0; done < stored.length; ) {
      const { bytesRead } = await stallDetector.watch(this.handle.read(stored, done, stored.length - done, at + done));
      if (bytesRead === 0) throw Object.assign(new Error("EIO: a temporary file has lost its end"), { code: "EIO" });
      done += bytesRead;
    }
    return createDecipheriv(CIPHER, this.key, stored.subarray(0, IV_BYTES)).update(stored.subarray(IV_BYTES));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.handle.close().catch(() => undefined);
  }
}
