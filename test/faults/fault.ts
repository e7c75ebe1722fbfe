import { errnoName } from "../../services/errors/errno.js";

/**
 * Which calls of a replica count. `commits`: those of node:fs that the commit protocol uses. `all`: also its other calls
 * by path, the native calls, and the commands to Redis.
 */
export type Reach = "commits" | "all";

/** The name of every call to Redis. Its `at` is the command. Only a fault with this as its `only` fails such a call. */
export const REDIS = "redis";

/** What happens at the n-th file-system call of an operation. */
export type Fault = { readonly at: number } & (
  | { readonly do: "count" }
  /** The process stops itself with SIGSTOP after each call that changes the volume. */
  | { readonly do: "stop" }
  | {
      readonly do: "kill";
      readonly when: "before" | "after";
      /** Waits for a call with this name whose path begins so. Background work shifts the numbers of calls. */
      readonly like?: Pick<Call, "name" | "at">;
    }
  | {
      readonly do: "fail";
      readonly code: Code;
      /** Only calls with this name fail. */
      readonly only?: string;
      /** The call does its work and fails all the same, like a call whose reply was lost. */
      readonly carriedOut: boolean;
      /** All later calls fail, too, if the error fits them. */
      readonly lasting: boolean;
      /** No call fails whose failure may end the replica. */
      readonly sparesReplica?: boolean;
    }
);

/** Errors that only certain calls can return. */
type Particular = "EIO" | "ESTALE" | "EMFILE" | "ENOSPC" | "EDQUOT" | "EROFS" | "ENOENT" | "EEXIST";
/** Any errno by its name, or as Node shows one that libuv does not know. */
export type Code = Particular | (string & {});

/** One file-system call, as recorded by the process that made it. */
export interface Call {
  readonly name: string;
  /** The path below the root of the volume. */
  readonly at: string;
  /** Whether the call changes the volume, or makes a change durable. */
  readonly changes: boolean;
  /** Whether the call is about a descriptor that was opened for writing. */
  readonly writable: boolean;
  /** The inode number and birth time of the file, which stay when it is renamed. Empty when the call is about none. */
  readonly inode: string;
  /** Whether the fault happened at this call. */
  readonly isHit?: boolean;
}

export interface State {
  readonly calls: readonly Call[];
  /** How often the fault happened. */
  readonly hits: number;
  /** How many changes the fast path's thread has finished since the process began. */
  readonly onFastPath: number;
}

const SPACE = ["open", "write", "writev", "mkdir", "link", "symlink", "rename", "copyFile"];
const FLUSHES = ["fdatasync", "fsync", "syncfs", "sync_file_range", "close"];
const WRITES = ["write", "writev", "ftruncate", "copyFile"];
/** The error of a repeated request after the first one was carried out and its reply was lost. */
const REPEATED: Readonly<Record<string, Code>> = {
  rename: "ENOENT",
  link: "EEXIST",
  symlink: "EEXIST",
  unlink: "ENOENT",
  mkdir: "EEXIST",
  rmdir: "ENOENT",
  open: "EEXIST",
};

/** Whether a real file system could cause `fault` at `call`. */
export function suits(fault: Fault, call: Call): boolean {
  if (fault.do === "count" || fault.do === "stop") return false;
  if (fault.do === "kill") {
    const { like = call, when } = fault;
    return like.name === call.name && call.at.startsWith(like.at) && (when === "before" || call.changes);
  }
  const { code, carriedOut, only } = fault;
  if (only && only !== call.name) return false;
  if (call.name === REDIS) return only === REDIS;
  if (fault.sparesReplica && mayEndReplica(call)) return false;
  if (carriedOut && !call.changes) return false;
  if (FLUSHES.includes(call.name)) return code === "EIO" && (call.name !== "close" || call.writable);
  switch (code) {
    case "EIO":
    case "ESTALE":
      return true;
    case "EMFILE":
      return ["open", "readdir", "copyFile"].includes(call.name);
    case "ENOSPC":
    case "EDQUOT":
      return call.changes && SPACE.includes(call.name);
    case "EROFS":
      return call.changes;
    case "ENOENT":
    case "EEXIST":
      return carriedOut && call.changes && REPEATED[call.name] === code;
    default:
      return true;
  }
}

/** Whether the replica must acknowledge nothing more after `fault` at `call`, which is one of `calls` (I10). */
export const endsIncarnation = (fault: Fault, call: Call, calls: readonly Call[]): boolean =>
  fault.do === "fail" && suits(fault, call) && (mayLose(call, calls) || mayLeaveRecord(fault.code, call));

/** Whether I10 allows the replica to exit after `call` has failed. */
export const mayEndReplica = (call: Call): boolean => FLUSHES.includes(call.name) || isRecord(call);

/** Whether `call` closes a file that background work had open before `calls` began, and may have flushed then. */
export const closesUnseen = (call: Call, calls: readonly Call[]): boolean =>
  call.name === "close" &&
  !calls.slice(0, calls.indexOf(call)).some(({ at, inode }) => at === call.at || inode === call.inode);

/**
 * Whether the replica may take a failed close for a loss although the file was flushed: that happened through another
 * descriptor, or the fast path closes it together with other files, and reports one error for all.
 */
export function closesBeside(call: Call, calls: readonly Call[]): boolean {
  const closes = (other: Call | undefined): boolean => other?.name === "close" && other.writable;
  const at = calls.indexOf(call);
  const isBeside = (other: Call, place: number): boolean => other.inode === call.inode || Math.abs(place - at) === 1;
  return closes(call) && calls.some((other, place) => place !== at && closes(other) && isBeside(other, place));
}

/**
 * Whether data is lost if `call` fails. The failed close of a file that was flushed after its last write loses none.
 */
function mayLose(call: Call, calls: readonly Call[]): boolean {
  if (call.name !== "close") return FLUSHES.includes(call.name);
  const earlier = calls.slice(0, calls.indexOf(call)).filter(({ inode }) => inode === call.inode);
  // An open that fails at its fstat closes a descriptor through which nothing was written.
  if (earlier.at(-2)?.name === "open" && earlier.at(-1)?.name === "fstat" && earlier.at(-1)?.isHit) return false;
  return earlier.findLast(({ name }) => WRITES.includes(name) || name === "fdatasync")?.name !== "fdatasync";
}

/**
 * A failed write of records may leave some of them behind. After an error for lack of space the journal removes them.
 */
const mayLeaveRecord = (code: Code, call: Call): boolean =>
  isRecord(call) && !["ENOSPC", "EDQUOT"].includes(errnoName(code));

const isRecord = ({ name, at }: Call): boolean => name === "writev" && at.includes("/journal/");

const ERRORS: readonly Omit<Extract<Fault, { do: "fail" }>, "at" | "do">[] = [
  ...(["EIO", "ESTALE", "EMFILE", "ENOSPC", "EDQUOT", "EROFS"] as const).flatMap((code) =>
    [false, true].map((lasting) => ({ code, lasting, carriedOut: false })),
  ),
  ...(["EIO", "ENOENT", "EEXIST"] as const).map((code) => ({ code, lasting: false, carriedOut: true })),
];

/** All errors that can happen at each of `calls`. */
export const errorsAt = (calls: readonly Call[]): Fault[] =>
  calls.flatMap((call, index) =>
    ERRORS.map((error): Fault => ({ do: "fail", at: index + 1, ...error })).filter((fault) => suits(fault, call)),
  );

/**
 * All kills around each of `calls`. A kill after a call that changes nothing is the same as one before the next call.
 */
export const killsAt = (calls: readonly Call[]): Fault[] =>
  calls.flatMap((call, index) =>
    (["before", "after"] as const)
      .map((when): Fault => ({ do: "kill", at: index + 1, when }))
      .filter((fault) => suits(fault, call)),
  );

export function describe(fault: Fault, calls: readonly Call[]): string {
  const call = calls[fault.at - 1];
  const about = `call ${fault.at} (${call?.name} ${call?.at.replaceAll(/[0-9A-HJKMNP-TV-Z]{26}/g, "#")})`;
  if (fault.do === "kill") return `killed ${fault.when} ${about}`;
  if (fault.do === "count") return "undisturbed";
  if (fault.do === "stop") return "stopped after each change";
  return `${fault.code}${fault.lasting ? " from" : " at"} ${about}${fault.carriedOut ? ", carried out" : ""}`;
}

/** `all`, or names of calls separated by commas. Then every point of these calls is run, and no sample. */
const POINTS = process.env.SAFEFILE_TEST_POINTS;

/** Whether all errors are run, and not only a sample. */
export const isEverything = POINTS !== undefined;

/** How long the points of one operation may take. */
export const OPERATION_MS_MAX = isEverything ? 3_600_000 : 900_000;

/** Whether SAFEFILE_TEST_POINTS asks for `fault`. */
export const isWanted = (fault: Fault, calls: readonly Call[]): boolean =>
  POINTS === undefined || POINTS === "all" || POINTS.split(",").includes(calls[fault.at - 1]?.name ?? "");
