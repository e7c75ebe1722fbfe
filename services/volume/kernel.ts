/**
 * What `thread` runs: it makes the calls of each message one after the other, and answers them in one message. This
 * thread does nothing else, so a volume that hangs holds up only the callers that wait for it.
 */
import { hash } from "node:crypto";
import fs from "node:fs";
import { createRequire } from "node:module";
import { parentPort, type TransferListItem } from "node:worker_threads";
import { baseNameOf, type FilePath, parentOf } from "../model/path.js";
import type { Calls, Examined } from "./calls.js";
import { isChangeableNow } from "./dry-run.js";
import { hasXattrsNow, isBareNow, openBeneathNow, openFileNow, readXattrsNow, writeBackNow } from "./native.js";
import { fillNow, inspectNow, lookNow, plainNow, readNow, releaseNow, rightsNow, statNow } from "./now.js";
import { type PackedFound, packInspected, packStat, toStat } from "./stat.js";
import { listNow, surveyNow } from "./survey.js";
import { USER, XATTR_BYTES_MAX } from "./volume.js";

export type CallName = keyof Calls;

// No caller sees the stack of an error from here, and to record one costs several times the call.
Error.stackTraceLimit = 0;

/** A call as it is sent. A read has the number of bytes in the place of the buffer. */
export type Sent =
  | readonly [name: CallName | "loadJobs" | "job", ...values: unknown[]]
  | readonly [name: "inOrder", calls: readonly Sent[]];

/** What the kernel answered: a value, or the code and the message of an error. */
export type Answer = readonly [value: unknown] | readonly [code: string, message: string];

type Implementations = { readonly [Name in CallName]: (...values: never[]) => unknown };

const KERNEL: Implementations = {
  open: fs.openSync,
  openBeneath: openBeneathNow,
  close: fs.closeSync,
  read: (fd: number, sizeBytes: number, position: number) => {
    const bytes = Buffer.allocUnsafeSlow(sizeBytes);
    return bytes.subarray(0, fs.readSync(fd, bytes, 0, sizeBytes, position));
  },
  write: (fd: number, bytes: Uint8Array, position: number) => fs.writeSync(fd, bytes, 0, bytes.length, position),
  writeBack: writeBackNow,
  fill(fd: number, bytes: Uint8Array, mode: number, seconds: number, uid?: number, gid?: number) {
    const owner = uid === undefined || gid === undefined ? undefined : { uid, gid };
    return packInspected(fillNow(fd, { bytes, mode, seconds, owner }));
  },
  lookBeneath(root: number, path: string, name: string) {
    const directory = openBeneathNow(root, path);
    if (directory === undefined) return undefined;
    try {
      const found = lookNow(`/proc/self/fd/${directory}/${name}`);
      return { stat: found && toStat(found) };
    } finally {
      releaseNow(directory);
    }
  },
  findBeneath(root: number, path: string, name: string): PackedFound | undefined {
    const directory = openBeneathNow(root, path);
    if (directory === undefined) return undefined;
    try {
      const found = lookNow(`/proc/self/fd/${directory}/${name}`);
      return [directory, found && packStat(toStat(found))];
    } catch (error) {
      releaseNow(directory);
      throw error;
    }
  },
  inspect: (fd: number, sizeBytes: number) => packInspected(inspectNow(fd, sizeBytes)),
  survey: surveyNow,
  listAll: (control: number, names: readonly string[]) => names.map((name) => listNow(control, name)),
  glance(root: number, path: string, bytesMax: number) {
    const fd = openFileNow(root, path, bytesMax > 0);
    if (fd === undefined) return undefined;
    try {
      const stat = toStat(fs.fstatSync(fd, { bigint: true }));
      if (stat.type !== "file") return undefined;
      const xattrs = readXattrsNow(fd, USER, XATTR_BYTES_MAX);
      const bytes = readNow(fd, Math.min(bytesMax, stat.sizeBytes), 0);
      return xattrs && { stat, xattrs: Object.fromEntries(xattrs), bytes };
    } catch {
      return undefined;
    } finally {
      releaseNow(fd);
    }
  },
  examineBeneath(root: number, path: string, name: string, sizeBytes: number): Examined | undefined {
    const directory = openBeneathNow(root, path);
    if (directory === undefined) return undefined;
    try {
      const found = lookNow(`/proc/self/fd/${directory}/${name}`);
      if (!found?.isFile()) return { stat: found && toStat(found) };
      const plain = plainNow(`/proc/self/fd/${directory}/${name}`);
      if (!plain) return undefined;
      try {
        const hasXattrs = hasXattrsNow(plain.fd);
        if (plain.stat.sizeBytes !== sizeBytes) return { stat: plain.stat, hasXattrs };
        return { stat: plain.stat, hasXattrs, sha256: hash("sha256", readNow(plain.fd, sizeBytes, 0), "buffer") };
      } finally {
        releaseNow(plain.fd);
      }
    } finally {
      releaseNow(directory);
    }
  },
  rightsBeneath: rightsNow,
  isBare: isBareNow,
  isChangeable(root: number, path: FilePath, control: number) {
    const directory = openBeneathNow(root, parentOf(path) || ".");
    if (directory === undefined) return false;
    try {
      return isChangeableNow(path, directory, baseNameOf(path), control);
    } finally {
      releaseNow(directory);
    }
  },
  readPiece(path: string, sizeBytes: number, position: number) {
    const plain = plainNow(path);
    if (!plain) return undefined;
    try {
      return readNow(plain.fd, Math.max(0, Math.min(sizeBytes, plain.stat.sizeBytes - position)), position);
    } finally {
      releaseNow(plain.fd);
    }
  },
  fstat: (fd: number) => packStat(statNow(fd)),
  lstat: (path: string) => packStat(toStat(fs.lstatSync(path, { bigint: true }))),
  fchmod: fs.fchmodSync,
  chmod: fs.chmodSync,
  fchown: fs.fchownSync,
  futimes: fs.futimesSync,
  utimes: fs.utimesSync,
  rename: fs.renameSync,
  link: fs.linkSync,
  unlink: fs.unlinkSync,
  mkdir: (path: string, mode: number) => void fs.mkdirSync(path, mode),
  rmdir: (path: string) => fs.rmdirSync(path),
  readdir: (path: string) => fs.readdirSync(path),
};

const JOBS: Record<string, (root: number, control: number, job: unknown) => Promise<unknown>> = {};

/** Loads synchronously, so that the next message finds the jobs. */
function loadJobs(file: string): void {
  Object.assign(JOBS, createRequire(import.meta.url)(file).JOBS);
}

function make([name, ...values]: Sent): Answer {
  if (name === "inOrder") return [inOrder(values[0] as readonly Sent[])];
  try {
    return [name === "loadJobs" ? loadJobs(values[0] as string) : KERNEL[name as CallName](...(values as never[]))];
  } catch (error) {
    const { code = "EIO", message } = error as NodeJS.ErrnoException;
    return [code, message];
  }
}

/** Ends with the first call that fails. */
function inOrder(calls: readonly Sent[]): Answer[] {
  const answers: Answer[] = [];
  for (const call of calls) {
    const answer = make(call);
    answers.push(answer);
    if (answer.length > 1) break;
  }
  return answers;
}

// A job awaits only values that are there already, so each message is answered before the next one is received.
parentPort?.on("message", async (calls: readonly Sent[]) => {
  const answers: Answer[] = [];
  for (const call of calls) {
    const [kind, name, root, control, job] = call as readonly [string, string, number, number, unknown];
    answers.push(kind === "job" ? [await JOBS[name]!(root, control, job)] : make(call));
  }
  const bytes: TransferListItem[] = [];
  for (const [value] of answers) if (value instanceof Uint8Array) bytes.push(value.buffer as ArrayBuffer);
  parentPort?.postMessage(answers, bytes);
});
