import { errnoName, type Meaning, meaningOf } from "./errno.js";
import { RecoveryError } from "./recovery.js";
import type { Facts, SafeOperationError, StatusName } from "./safe-operation-error.js";

export class VolumeUnavailableError extends RecoveryError {
  constructor(
    cause: unknown,
    what = "The volume does not answer as it should.",
    metadata: Facts["metadata"] = {},
    advice = "try again",
    retryAfterMs = 1000,
  ) {
    super("VOLUME_UNAVAILABLE", "UNAVAILABLE", `${what} Nothing was changed; ${advice}.`, {
      metadata,
      retryAfterMs,
      cause,
    });
  }
}

export class VolumeFullError extends RecoveryError {
  constructor(
    cause: unknown,
    what = "The volume has no free space left for this change.",
    metadata: Facts["metadata"] = {},
    advice = "free some space, then try again",
  ) {
    super("VOLUME_FULL", "RESOURCE_EXHAUSTED", `${what} Nothing was changed; ${advice}.`, { metadata, cause });
  }
}

export class VolumeReadOnlyError extends RecoveryError {
  constructor(cause: unknown) {
    super(
      "VOLUME_READ_ONLY",
      "FAILED_PRECONDITION",
      "The volume is read-only. Nothing was changed; files can still be read, and an administrator can make the volume writable again.",
      { cause },
    );
  }
}

/** The file system refuses the call, and will refuse it again until the request, a right or the volume is changed. */
export class VolumeRefusalError extends RecoveryError {
  constructor(
    reason: "PERMISSION_DENIED" | "PATH_INVALID" | "LIMIT_EXCEEDED",
    status: StatusName,
    sentence: string,
    errno: string,
    cause: unknown,
    path?: string,
  ) {
    super(reason, status, sentence, { metadata: { errno, ...(path && { path }) }, cause });
  }
}

/**
 * The advice for a large transaction that has committed, but whose stored plan for updating the live files is lost. The
 * history has the new state, so a restore can complete the update.
 */
export const restoreAdvice = (operationId: string): string =>
  `Finish it with \`safefile restore DIRECTORY --delete-extra --as-of-operation ${operationId}\`, after you have checked what \`--dry-run\` lists.`;

/**
 * The change is committed to the history, but could not be *published*, that is, applied to the live files. The service
 * keeps trying, unless `isGivenUp` is set.
 */
export class NotPublishedError extends RecoveryError {
  constructor(
    details: { paths: readonly string[]; operationId: string; obstacle: string; errno?: string; isGivenUp?: boolean },
    cause: unknown,
  ) {
    const { paths, operationId, obstacle, errno, isGivenUp } = details;
    const advice = isGivenUp
      ? restoreAdvice(operationId)
      : "The service publishes it as soon as an administrator has corrected that. Do not make the change again: repeat the call with the same request_id to see whether it is done.";
    const [path = ""] = paths;
    const more = paths.length > 1 ? ` and ${paths.length - 1} more` : "";
    super(
      "NOT_PUBLISHED",
      "FAILED_PRECONDITION",
      `The change is committed and in the history, but not visible at ${JSON.stringify(path)}${more}. ${obstacle} ${advice}`,
      { outcome: "COMMITTED", metadata: { path, operation_id: operationId, ...(errno && { errno }) }, cause },
    );
  }
}

interface Explanation {
  /** What the errno says of the file or the volume. */
  readonly what: string;
  /** What the caller or an administrator can do. */
  readonly advice: string;
  /** The error's reason and gRPC status, if a retry cannot help. If this is undefined, the client may retry. */
  readonly refusal?: readonly [reason: "PERMISSION_DENIED" | "PATH_INVALID" | "LIMIT_EXCEEDED", StatusName];
}

const EXPLANATIONS: { readonly [M in Exclude<Meaning, "readOnly">]: Explanation } = {
  full: {
    what: "The volume has no space or no inodes left for this change",
    advice: "free some space, then try again",
  },
  quota: { what: "A quota of the volume is used up", advice: "free some space or raise the quota, then try again" },
  denied: {
    what: "The service's user lacks a right to the file or its directory, or one of them is immutable",
    advice: "an administrator can grant the right or remove the protection",
    refusal: ["PERMISSION_DENIED", "PERMISSION_DENIED"],
  },
  encrypted: {
    what: "The directory is encrypted, and its key is missing or no longer valid",
    advice: "an administrator has to unlock the directory",
    refusal: ["PERMISSION_DENIED", "PERMISSION_DENIED"],
  },
  damaged: {
    what: "The volume answered with an input/output error",
    advice: "try again, and if it goes on, have an administrator check the disk",
  },
  disconnected: { what: "The connection to the volume is lost", advice: "try again" },
  busy: {
    what: "Another process uses the file or directory, or something is mounted there",
    advice: "try again",
  },
  exhausted: { what: "The replica's host has no file descriptors or no memory left", advice: "try again" },
  elsewhere: {
    what: "The path lies on another mount, subvolume, quota, encryption or overlay layer than .safefile, so it cannot be changed in one step",
    advice: "choose another path",
    refusal: ["PATH_INVALID", "INVALID_ARGUMENT"],
  },
  name: {
    what: "The volume's file system does not allow this name",
    advice: "choose another one",
    refusal: ["PATH_INVALID", "INVALID_ARGUMENT"],
  },
  size: {
    what: "The volume's file system does not allow files of this size",
    advice: "split the content into several files",
    refusal: ["LIMIT_EXCEEDED", "INVALID_ARGUMENT"],
  },
  links: {
    what: "The directory or the file has as many links as the volume's file system allows",
    advice: "use another directory",
    refusal: ["LIMIT_EXCEEDED", "INVALID_ARGUMENT"],
  },
  attributes: {
    what: "The extended attributes are larger than the volume's file system allows for one file",
    advice: "set fewer or shorter ones",
    refusal: ["LIMIT_EXCEEDED", "INVALID_ARGUMENT"],
  },
  changed: { what: "Another program changed the path during the call, past the service", advice: "try again" },
  unsupported: {
    what: "The volume's file system refuses a call that Safefile needs",
    advice: "`safefile doctor` tests what the file system can do",
  },
};

/**
 * Replaces "volume" by "history root" in a message, if `error` or one of its causes came from the separate disk that
 * holds the history.
 */
export function namingFailedRoot(sentence: string, error: unknown): string {
  if (!(error instanceof Error)) return sentence;
  return "isOfHistoryRoot" in error
    ? sentence.replace("volume", "history root")
    : namingFailedRoot(sentence, error.cause);
}

/** One sentence on what an errno says of the file or the volume; undefined for a code that is no errno. */
export function errnoProblem(code: string): string | undefined {
  const meaning = meaningOf(code);
  const what = meaning === "readOnly" ? "The volume is read-only" : meaning && EXPLANATIONS[meaning].what;
  return what && `${what} (${errnoName(code)}).`;
}

/** Maps an errno to the client error for a file that was not changed; undefined for a code that is no errno. */
export function errnoError(code: string, cause: unknown): SafeOperationError | undefined {
  const meaning = meaningOf(code);
  if (!meaning) return undefined;
  if (meaning === "readOnly") return new VolumeReadOnlyError(cause);
  const errno = errnoName(code);
  const { what, advice, refusal } = EXPLANATIONS[meaning];
  const path = (cause as { deniedPath?: string } | undefined)?.deniedPath;
  const problem = `${path ? what.replace("the file", () => JSON.stringify(path)) : what} (${errno}).`;
  if (refusal)
    return new VolumeRefusalError(...refusal, `${problem} Nothing was changed; ${advice}.`, errno, cause, path);
  if (meaning === "full" || meaning === "quota")
    return new VolumeFullError(cause, namingFailedRoot(problem, cause), { errno }, advice);
  return new VolumeUnavailableError(cause, problem, { errno }, advice);
}
