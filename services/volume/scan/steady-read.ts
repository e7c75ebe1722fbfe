/**
 * The one rule for reading an entry that another program may be writing. A read counts if inode, size and both times are
 * the same before and after it. Otherwise it is repeated, READS_MAX times in all. Then comes the last resort:
 *
 *     readSteadily   for a capture, which can come again: the entry is "changing", and gets no revision
 *     readAnyway     for a change, which must keep what it replaces (I4): the last read counts, without special bits
 *
 * Either way, the digest is that of the bytes that were read. sync-scan.ts has the first one by synchronous calls.
 */

import { createHash, hash } from "node:crypto";
import { NO_ACL } from "../../model/acl.js";
import { type Content, specialBitsIn } from "../../model/content.js";
import { allOf } from "../../model/each.js";
import { linkContent } from "../../model/link.js";
import { ancestorsOf, type FilePath } from "../../model/path.js";
import { PosixHandle } from "../handle.js";
import { pool } from "../pool.js";
import { threadVolumes } from "../thread.js";
import { codeOf, type Handle, type LiveName, NotPlainError, type Stat, type Volume } from "../volume.js";
import { type Entry, isUnchanged, type Looked, type Missing, type Obstacle, READS_MAX, unreadable } from "./scanner.js";
import { awaitWrites, openUntouched } from "./untouched.js";

const CHUNK_BYTES = 512 * 1024;
/** Errors of a name that another program has removed or replaced between two calls. */
const REPLACED = ["ENOENT", "ESTALE", "ENOTDIR", "ELOOP"];

/** Takes the bytes of a file. A read that has to be repeated begins again at position 0. */
export type Sink = (bytes: Uint8Array, position: number) => Promise<void> | void;

export interface Reading {
  /** Whether a file of that size is read. */
  readonly reads: (sizeBytes: number) => boolean;
  /** Its errors are thrown, also those that have an errno. */
  readonly sink?: Sink | undefined;
  /** As in `Scanner.look`. */
  readonly settledNs: bigint;
  /** Looks behind the caches of a network volume first. */
  readonly refreshes: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** Keeps an error of the sink apart from those of the live file. */
class SinkError extends Error {}

async function holdsStill(volume: Volume, live: LiveName, before: Stat): Promise<boolean> {
  // A cache would hide that another host has begun to write.
  await volume.refresh(live.path);
  return isUnchanged(before, await volume.stat(live));
}

/** A file or link that another program put at a path. */
export interface Outside {
  readonly content: Content;
  readonly mtimeNs: bigint;
}

type Bytes = Pick<Content, "sha256" | "sizeBytes" | "body">;

/** Where a change keeps the bytes that `readAnyway` reads. */
export interface Keeping {
  /** A content up to this size comes in its body. */
  readonly inlineBytesMax: number;
  /** Reads a larger one. */
  large(read: number): Promise<Bytes>;
  /** Gets each content that does not count. */
  discard?(content: Content): Promise<unknown> | undefined;
}

/** Reads what was found as `first`. Undefined when it is gone. Throws NotPlainError when it is neither file nor link. */
export async function readAnyway(
  volume: Volume,
  live: LiveName,
  first: Stat | undefined,
  keeping: Keeping,
): Promise<Outside | undefined> {
  for (let read = 1, stat = first; stat; read++, stat = await volume.stat(live)) {
    const { mode, owner, mtimeNs } = stat;
    const isLast = read === READS_MAX;
    if (stat.type === "symlink") {
      // A link never changes.
      const target = await volume.readLink(live);
      if (target) return { content: linkContent(target, owner), mtimeNs };
      if (!isLast) continue;
    }
    const [xattrs, acl] = await allOf([volume.xattrs(live), volume.acl(live)]);
    const bytes = (await readSmall(volume, live, stat, keeping)) ?? (await keeping.large(read));
    const content = { ...bytes, mode, owner, xattrs, acl };
    if (await holdsStill(volume, live, stat)) return { content: { ...content, ...specialBitsIn(stat) }, mtimeNs };
    if (isLast) return { content, mtimeNs };
    await keeping.discard?.(content);
  }
  return undefined;
}

async function readSmall(volume: Volume, live: LiveName, { sizeBytes }: Stat, { inlineBytesMax }: Keeping) {
  if (sizeBytes > inlineBytesMax) return undefined;
  let bytes = await volume.readPiece(live, sizeBytes + 1, 0);
  if (bytes.length > sizeBytes) bytes = await volume.readPiece(live, inlineBytesMax + 1, 0);
  if (bytes.length > inlineBytesMax) return undefined;
  return { sha256: hash("sha256", bytes, "buffer"), sizeBytes: bytes.length, body: { inline: Buffer.from(bytes) } };
}

/** The result is a state that the entry has had. */
export async function readSteadily(volume: Volume, path: FilePath, reading: Reading): Promise<Looked> {
  for (let read = 0; read < READS_MAX; read++)
    try {
      if (reading.refreshes || read > 0) await volume.refresh(path);
      const found = await volume.find(path).catch((error: unknown) => inTheWay(volume, path, error));
      if ("is" in found) return found;
      await using live = found.live;
      if (!found.stat) return await missing(volume, path);
      const looked = await readFound(volume, live, found.stat, reading);
      if (looked) return looked;
    } catch (error) {
      if (error instanceof SinkError) throw error.cause;
      reading.signal?.throwIfAborted();
      if (error instanceof NotPlainError || REPLACED.includes(codeOf(error) ?? "")) continue;
      return unreadable(error);
    }
  return { is: "changing" };
}

/** What the failure to open a directory on the way to `path` says. Throws what proves nothing. */
export async function inTheWay(volume: Volume, path: string, error: unknown): Promise<Missing | Obstacle> {
  if (error instanceof NotPlainError) return error.what === "mount" ? { is: "mount" } : await missing(volume, path);
  if (codeOf(error) !== "ENOENT") throw error;
  return await missing(volume, path);
}

async function missing(volume: Volume, path: string): Promise<Missing> {
  for (const above of [...ancestorsOf(path), "."]) {
    const stat = await volume.peek(above as FilePath).catch(() => undefined);
    if (stat) return { is: "missing", sinceNs: stat.ctimeNs };
  }
  return { is: "missing", sinceNs: 0n };
}

/** Undefined if the entry has changed since `stat`. */
async function readFound(volume: Volume, live: LiveName, stat: Stat, reading: Reading): Promise<Looked | undefined> {
  const plain: Entry = { is: "entry", stat, xattrs: {}, acl: NO_ACL };
  if (stat.type === "other") return { is: "special" };
  if (stat.type === "directory") {
    const rights = await volume.rights(live.path).catch((error: unknown) => inTheWay(volume, live.path, error));
    if (!rights || "is" in rights) return rights?.is === "mount" ? rights : undefined;
    return { ...plain, rights };
  }
  const entry =
    stat.type === "symlink"
      ? { ...plain, bytes: await volume.readLink(live) }
      : await readFile(volume, live, stat, reading);
  if (stat.type === "symlink" && !entry?.bytes) return undefined;
  if (!entry?.sha256 && !entry?.bytes) return entry;
  return (await holdsStill(volume, live, stat)) ? entry : undefined;
}

async function readFile(volume: Volume, live: LiveName, stat: Stat, reading: Reading): Promise<Entry | undefined> {
  const [xattrs, acl] = await allOf([volume.xattrs(live), volume.acl(live)]);
  const entry: Entry = { is: "entry", stat, xattrs, acl };
  const isYoung = stat.ctimeNs >= reading.settledNs;
  await using file = await open(volume, live, isYoung);
  const opened = await file.stat();
  if (opened.type !== "file" || opened.inode !== stat.inode) return undefined;
  if (!reading.reads(stat.sizeBytes)) return entry;
  const sha256 = await digestOf(file, stat.sizeBytes, reading);
  const second = isYoung && sha256 ? await digestOf(file, stat.sizeBytes, { signal: reading.signal }) : sha256;
  return sha256 && second?.equals(sha256) ? { ...entry, sha256 } : undefined;
}

async function open(volume: Volume, live: LiveName, isYoung: boolean): Promise<Handle> {
  const local = threadVolumes.get(volume);
  if (local) return new PosixHandle(pool, await openUntouched(live.at), local.onDurabilityError, true);
  // The cache of a network volume may hold older pages of a file that has just changed.
  return await (isYoung ? volume.openFollowed(live) : volume.openRead(live));
}

/** Undefined if the file ends early. */
async function digestOf(file: Handle, sizeBytes: number, { sink, signal }: Pick<Reading, "sink" | "signal">) {
  if (file instanceof PosixHandle) await awaitWrites(file.fd);
  const digest = createHash("sha256");
  const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, sizeBytes));
  let position = 0;
  do {
    signal?.throwIfAborted();
    const chunk = buffer.subarray(0, Math.min(buffer.length, sizeBytes - position));
    if (chunk.length > 0 && (await file.read(chunk, position)) < chunk.length) return undefined;
    digest.update(chunk);
    try {
      await sink?.(chunk, position);
    } catch (cause) {
      throw new SinkError("the copy has failed", { cause });
    }
    position += chunk.length;
  } while (position < sizeBytes);
  return digest.digest();
}
