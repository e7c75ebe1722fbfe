import { createHash } from "node:crypto";
import { closeSync, constants, fstatSync, openSync, readSync } from "node:fs";
import { setImmediate as pause, setTimeout as sleep } from "node:timers/promises";
import { onDisk, shownName } from "../paths/shown-name.js";
import type { LeftOut } from "./left-out.js";
import { LocalChangeError } from "./local-change.js";
import { hasVanished, localReason } from "./local-reason.js";
import { fileOf, type LocalFile } from "./local-tree.js";

const PIECE_BYTES = 256 * 1024;
/**
 * How many bytes are read before yielding to the event loop. Reads are synchronous, because a round trip to the thread
 * pool costs more than reading a small file.
 */
const TURN_BYTES = 4 * 1024 * 1024;
/** Opening a file counts as reading this many bytes, so that a run of tiny files also reaches `TURN_BYTES`. */
const OPEN_BYTES = 16 * 1024;
/**
 * The flags for opening a file. Another program may have replaced the file since it was listed, so the open must
 * neither follow a symbolic link nor block on a pipe.
 */
const FLAGS = constants.O_RDONLY | (constants.O_NOFOLLOW ?? 0) | (constants.O_NONBLOCK ?? 0);
/** Retry limits for opening a file under a kernel lease (F_SETLEASE). By default the kernel breaks one after 45 s. */
const LEASE = { attemptsMax: 1_000, pauseMs: 50 };
/** A file modified within this time counts as "young": it is likely to be written again before it is sent. */
const YOUNG_MS = 600_000;
/**
 * Files are read twice: for their digest, and again to send them. A write in between would fail the transfer. So the
 * youngest files are kept in memory after the first read, within these limits.
 */
const HELD = { filesMax: 1_000, fileBytesMax: 4 * 1024 * 1024, bytesMax: 16 * 1024 * 1024 };
const READS_MAX = 5;

function openUnlessLeased(local: string): number | undefined {
  try {
    return openSync(onDisk(local), FLAGS);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN") return undefined;
    throw error;
  }
}

/**
 * Retries the open until another process, such as a file server, has given up its kernel lease on the file. It polls
 * because a blocking open could not be cancelled.
 */
async function openAfterLease(local: string, signal: AbortSignal): Promise<number> {
  for (let attempt = 0; attempt < LEASE.attemptsMax; attempt++) {
    await sleep(LEASE.pauseMs);
    signal.throwIfAborted();
    const descriptor = openUnlessLeased(local);
    if (descriptor !== undefined) return descriptor;
  }
  return openSync(onDisk(local), FLAGS);
}

/** A local file with the SHA-256 and the size of what was read. */
export interface DigestedFile extends LocalFile {
  /**
   * The abort signal of the first read. It also cancels a wait for a kernel lease when the file is read for sending.
   */
  readonly signal: AbortSignal;
  readonly sha256: Buffer;
  /** What was read, if it is kept in memory. */
  readonly held?: Buffer;
}

/** A function that produces the bytes to send. Its property `file` says which local file they come from. */
export type LocalContent = (() => Iterable<Buffer> | AsyncIterable<Buffer>) & { readonly file: DigestedFile };

export const isYoung = ({ mtimeNs }: LocalFile): boolean => Number(mtimeNs / 1_000_000n) > Date.now() - YOUNG_MS;

/**
 * The content to send for `file`: the bytes kept in memory, or else a new read of its first `sizeBytes`. Data appended
 * since the digest is thus not sent. Any other change is caught by the service, which verifies the digest.
 */
export const contentOf = (file: DigestedFile): LocalContent =>
  Object.assign(() => (file.held ? [file.held] : readAgain(file)), { file });

async function* readAgain({ local, sizeBytes, signal }: DigestedFile): AsyncGenerator<Buffer> {
  let descriptor: number | undefined;
  try {
    descriptor = openUnlessLeased(local) ?? (await openAfterLease(local, signal));
    yield* piecesOf(descriptor, local, sizeBytes);
  } catch (error) {
    throw isReplaced(error) || (localReason(error) && hasVanished(onDisk(local))) ? new LocalChangeError(local) : error;
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** Whether a link, a directory, a pipe or a socket has taken the place of a file. */
const isReplaced = (error: unknown): boolean =>
  ["ELOOP", "EISDIR", "ESPIPE", "ENXIO"].includes((error as NodeJS.ErrnoException).code ?? "");

/** The first `sizeBytes` of an open file. With `buffer`, each piece is overwritten by the next. */
function* piecesOf(descriptor: number, local: string, sizeBytes: number, buffer?: Buffer): Generator<Buffer> {
  for (let readBytes = 0; readBytes < sizeBytes; ) {
    const wantedBytes = Math.min(PIECE_BYTES, sizeBytes - readBytes);
    const piece = buffer ?? Buffer.allocUnsafe(wantedBytes);
    const length = readSync(descriptor, piece, 0, wantedBytes, readBytes);
    if (length === 0) throw new LocalChangeError(local);
    yield piece.subarray(0, length);
    readBytes += length;
  }
}

export interface Digests {
  readonly digested: DigestedFile[];
  readonly unread: LeftOut[];
  readonly vanished: LocalFile[];
  /** Files that kept changing during the read, other than by appends. */
  readonly changing: LocalFile[];
}

/** Reads all files, each up to the size that it has when it is opened. */
export async function digestAll(
  files: readonly LocalFile[],
  signal: AbortSignal,
  onProgress: (filesDone: number, bytesDone: number) => Promise<void>,
): Promise<Digests> {
  const result: Digests = { digested: [], unread: [], vanished: [], changing: [] };
  const held = toHold(files);
  const buffer = Buffer.allocUnsafe(PIECE_BYTES);
  let bytesDone = 0;
  let turnBytes = 0;
  const endTurn = async (moreBytes = 0): Promise<void> => {
    turnBytes = 0;
    await onProgress(result.digested.length, bytesDone + moreBytes);
    await pause();
    signal.throwIfAborted();
  };
  /** Digests one file. Throws LocalChangeError if it is found to have changed during the read. */
  const read = async (found: LocalFile): Promise<DigestedFile> => {
    const { local, relative } = found;
    const descriptor = openUnlessLeased(local) ?? (await openAfterLease(local, signal));
    try {
      const before = fstatSync(descriptor, { bigint: true });
      if (!before.isFile()) throw new LocalChangeError(local);
      const opened = fileOf(local, relative, before);
      // `isStripped` means that the file has attributes, such as an ACL, that are not sent. The tree walk may then have
      // narrowed `found.mode`, so that the copy grants no extra access. Do not let the fresh stat undo that.
      const file = found.isStripped ? { ...opened, mode: opened.mode & found.mode } : opened;
      const pieces: Buffer[] | undefined = held.has(found) && file.sizeBytes <= HELD.fileBytesMax ? [] : undefined;
      const digestOf = async (into?: Buffer[]): Promise<Buffer> => {
        const digest = createHash("sha256");
        let readBytes = 0;
        for (const piece of piecesOf(descriptor, local, file.sizeBytes, into ? undefined : buffer)) {
          digest.update(piece);
          into?.push(piece);
          readBytes += piece.length;
          turnBytes += piece.length;
          if (turnBytes > TURN_BYTES) await endTurn(readBytes);
        }
        return digest.digest();
      };
      const sha256 = await digestOf(pieces);
      if (!pieces) return { ...file, sha256, signal };
      // The bytes in memory will be sent as they are, so make sure that no write interfered: read the file again and
      // compare. Other files are read again when they are sent, and the service compares their digest then.
      if (!sha256.equals(await digestOf())) throw new LocalChangeError(local);
      return { ...file, sha256, signal, held: Buffer.concat(pieces) };
    } finally {
      closeSync(descriptor);
    }
  };
  for (const file of files) {
    for (let reads = 1; ; reads++) {
      try {
        result.digested.push(await read(file));
      } catch (error) {
        const isChanging = error instanceof LocalChangeError || isReplaced(error);
        const reason = localReason(error);
        if (!isChanging && reason === undefined) throw error;
        if (hasVanished(onDisk(file.local))) result.vanished.push(file);
        else if (reads < READS_MAX && (isChanging || isGone(error))) continue;
        else if (isChanging) result.changing.push(file);
        else result.unread.push({ path: shownName(file.local), type: "file", reason: reason as string });
      }
      break;
    }
    bytesDone += file.sizeBytes;
    turnBytes += OPEN_BYTES;
    if (turnBytes > TURN_BYTES) await endTurn();
  }
  await onProgress(result.digested.length, bytesDone);
  return result;
}

const isGone = (error: unknown): boolean => ["ENOENT", "ESTALE"].includes((error as NodeJS.ErrnoException).code ?? "");

function toHold(files: readonly LocalFile[]): Set<LocalFile> {
  const young = files.filter((file) => file.sizeBytes <= HELD.fileBytesMax && isYoung(file));
  const held = new Set<LocalFile>();
  let heldBytes = 0;
  for (const file of young.sort((left, right) => Number(right.mtimeNs - left.mtimeNs)).slice(0, HELD.filesMax)) {
    heldBytes += file.sizeBytes;
    if (heldBytes <= HELD.bytesMax) held.add(file);
  }
  return held;
}
