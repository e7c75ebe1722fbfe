/**
 * The worker thread of thread.ts. Each message brings a batch of file-system calls, which run in order, and one reply
 * carries all results. A *job* is a function that makes many calls. This thread does nothing else, so a hung volume
 * blocks only the callers that use the volume.
 */

import { hash } from "node:crypto";
import fs from "node:fs";
import { createRequire } from "node:module";
import { parentPort, type TransferListItem } from "node:worker_threads";
import { assertOwnBuild } from "../../model/build.js";
import { type FilePath, parentOf } from "../../model/paths/path.js";
import type { ExaminedEntry, FileCalls } from "../calls.js";
import { isChangeableSync } from "../dry-run.js";
import { readSmallSync } from "../live-entries.js";
import { hasXattrsSync, isBareSync, openBeneathSync, openFileSync, renameNewSync, writeBackSync } from "../native.js";
import { atPath, atPaths, onDisk, spelledNamesSync } from "../on-disk.js";
import { type PackedFound, packInspected, packStat, toStat } from "../stat.js";
import { setTimeSync } from "../times.js";
import type { Direction } from "../volume.js";
import { tryXattrsOfSync } from "../xattrs.js";
import { renameHeldSync } from "./held-rename.js";
import { mappedWriteSync } from "./mapped-write.js";
import { askByLeaseSync, writersAtSync } from "./open-writers.js";
import { listAheadSync, listSync, surveySync } from "./survey.js";
import {
  accessOfOpenSync,
  fillSync,
  inspectSync,
  readAtSync,
  releaseSync,
  statIfExistsSync,
  statOfSync,
  withDirectorySync,
  withPlainSync,
} from "./sync-calls.js";
import type { SharedReads } from "./sync-disk.js";

export type CallName = keyof FileCalls | "listAhead" | "renameHeld" | "writersAt" | "askByLease";

// Turn off stack traces on this thread. No caller sees them, and capturing one costs several times as much as the
// failed system call.
Error.stackTraceLimit = 0;

/**
 * A call in a message: its name, then its arguments. For `read`, the number of bytes is sent instead of the target
 * buffer.
 */
export type SentCall = readonly [name: CallName | "loadJobs" | "job", ...values: unknown[]];

/** What the kernel answered: a value, or the code and the message of an error. */
export type KernelResult = readonly [value: unknown] | readonly [code: string, message: string];

type Implementations = { readonly [Name in CallName]: (...values: never[]) => unknown };

const KERNEL: Implementations = {
  open: atPath(fs.openSync),
  openBeneath: openBeneathSync,
  close: fs.closeSync,
  read: (fd: number, sizeBytes: number, position: number) => {
    const bytes = Buffer.allocUnsafeSlow(sizeBytes);
    return bytes.subarray(0, fs.readSync(fd, bytes, 0, sizeBytes, position));
  },
  write: (fd: number, bytes: Uint8Array, position: number) => fs.writeSync(fd, bytes, 0, bytes.length, position),
  mappedWrite: mappedWriteSync,
  writeBack: writeBackSync,
  fill(fd: number, bytes: Uint8Array, mode: number, mtimeNs: bigint, uid?: number, gid?: number) {
    const owner = uid === undefined || gid === undefined ? undefined : { uid, gid };
    return packInspected(fillSync(fd, { bytes, mode, mtimeNs, owner }));
  },
  statBeneath: (root: number, path: string, name: string) =>
    withDirectorySync(root, path, (directory) => ({ stat: statIfExistsSync(`/proc/self/fd/${directory}/${name}`) })),
  findBeneath(root: number, path: string, name: string): PackedFound | undefined {
    const directory = openBeneathSync(root, path);
    if (directory === undefined) return undefined;
    try {
      const found = statIfExistsSync(`/proc/self/fd/${directory}/${name}`);
      return [directory, found && packStat(found)];
    } catch (error) {
      releaseSync(directory);
      throw error;
    }
  },
  inspect: (fd: number, sizeBytes: number) => packInspected(inspectSync(fd, sizeBytes)),
  survey: surveySync,
  listAhead: listAheadSync,
  listBeneath: (root: number, path: string) => withDirectorySync(root, path, readSmallSync),
  listAll: (control: number, names: readonly string[]) => names.map((name) => listSync(control, name)),
  statAndRead(root: number, path: string, bytesMax: number) {
    const fd = openFileSync(root, path, bytesMax > 0);
    if (fd === undefined) return undefined;
    try {
      const stat = statOfSync(fd);
      if (stat.type !== "file") return undefined;
      const extended = tryXattrsOfSync(fd)?.extended;
      const bytes = readAtSync(fd, Math.min(bytesMax, stat.sizeBytes), 0);
      return extended && { stat, extended, bytes };
    } catch {
      return undefined;
    } finally {
      releaseSync(fd);
    }
  },
  examineBeneath: (root: number, path: string, name: string, sizeBytes: number) =>
    withDirectorySync(root, path, (directory) => examine(`/proc/self/fd/${directory}/${name}`, sizeBytes)),
  accessBeneath: (root: number, path: string) => withDirectorySync(root, path, accessOfOpenSync),
  isBare: isBareSync,
  isChangeable: (root: number, path: FilePath, control: number, direction: Direction) =>
    withDirectorySync(root, parentOf(path) || ".", (directory) =>
      isChangeableSync({ path, direction, directory, control }),
    ) ?? false,
  readPiece: (path: string, sizeBytes: number, position: number) =>
    withPlainSync(path, (fd, stat) =>
      readAtSync(fd, Math.max(0, Math.min(sizeBytes, stat.sizeBytes - position)), position),
    ),
  fstat: (fd: number) => packStat(statOfSync(fd)),
  lstat: (path: string) => packStat(toStat(fs.lstatSync(onDisk(path), { bigint: true }))),
  fchmod: fs.fchmodSync,
  chmod: atPath(fs.chmodSync),
  fchown: fs.fchownSync,
  futimens: setTimeSync,
  utimes: atPath(fs.utimesSync),
  rename: atPaths(fs.renameSync),
  renameNew: renameNewSync,
  link: atPaths(fs.linkSync),
  unlink: atPath(fs.unlinkSync),
  mkdir: (path: string, mode: number) => void fs.mkdirSync(onDisk(path), mode),
  rmdir: (path: string) => fs.rmdirSync(onDisk(path)),
  readdir: spelledNamesSync,
  renameHeld: renameHeldSync,
  writersAt: writersAtSync,
  // The steps of these two must follow each other at once, so they run on this thread for a network volume, too.
  askByLease: askByLeaseSync,
  writeBefore: (fd: number, bytes: Uint8Array, untilNs: bigint) =>
    process.hrtime.bigint() < untilNs ? fs.writeSync(fd, bytes, 0, bytes.length, 0) : "fenced",
};

function examine(at: string, sizeBytes: number): ExaminedEntry | undefined {
  const found = statIfExistsSync(at);
  if (found?.type !== "file") return { stat: found };
  return withPlainSync(at, (fd, stat) => {
    const hasXattrs = hasXattrsSync(fd);
    if (stat.sizeBytes !== sizeBytes) return { stat, hasXattrs };
    return { stat, hasXattrs, sha256: hash("sha256", readAtSync(fd, sizeBytes, 0), "buffer") };
  });
}

const JOBS: Record<string, (root: number, control: number, job: unknown, shared: SharedReads) => Promise<unknown>> = {};

/** Registers the jobs that a module exports. It loads synchronously, because the very next call may run one of them. */
function loadJobs(file: string): void {
  Object.assign(JOBS, createRequire(import.meta.url)(file).JOBS);
}

function make([name, ...values]: SentCall): KernelResult {
  try {
    return [name === "loadJobs" ? loadJobs(values[0] as string) : KERNEL[name as CallName](...(values as never[]))];
  } catch (error) {
    const { code = "EIO", message } = error as NodeJS.ErrnoException;
    return [code, message];
  }
}

// Replies must be sent in the order of the messages. That holds although the handler is async: jobs do only synchronous
// I/O, so each `await` resumes in a microtask, before Node delivers the next message.
parentPort?.on("message", async (calls: readonly SentCall[]) => {
  assertOwnBuild();
  const answers: KernelResult[] = [];
  const shared: SharedReads = new Map();
  for (const call of calls) {
    const [kind, name, root, control, job] = call as readonly [string, string, number, number, unknown];
    answers.push(kind === "job" ? [await JOBS[name]!(root, control, job, shared)] : make(call));
  }
  const bytes: TransferListItem[] = [];
  for (const [value] of answers) if (value instanceof Uint8Array) bytes.push(value.buffer as ArrayBuffer);
  parentPort?.postMessage(answers, bytes);
});
