import {
  errnoError,
  errnoProblem,
  InternalError,
  JournalDamagedError,
  LimitExceededError,
  PathNotPlainError,
  SafeOperationError,
  VolumeUnavailableError,
} from "../../errors/index.js";
import { codeOf, DurabilityError, NotPlainError, XattrRefusedError } from "../../volume/volume.js";
import { EarlierOutcome } from "./earlier-outcome.js";
import { isDamage } from "./heads.js";
import { NotGroupedError } from "./not-grouped.js";
import { UnpublishedError } from "./unpublished.js";

/** Maps a failure of the volume or of the journal to the error for clients; undefined for any other failure. */
export function volumeError(failure: unknown): SafeOperationError | undefined {
  if (isDamage(failure)) return new JournalDamagedError({ where: (failure as Error).message }, failure);
  if (failure instanceof DurabilityError)
    return new VolumeUnavailableError(failure, "A flush to the volume failed, so this replica stops.");
  const code = codeOf(failure);
  // Exclude socket errors, such as "connect ECONNREFUSED 127.0.0.1:6379". They share errno codes with file errors, but
  // do not come from the volume.
  return code === undefined || isOfSocket(failure as NodeJS.ErrnoException) ? undefined : errnoError(code, failure);
}

const isOfSocket = ({ syscall, code, message }: NodeJS.ErrnoException): boolean =>
  syscall !== undefined && message.startsWith(`${syscall} ${code}`);

/** Maps an internal error to the client error for an operation that changed nothing. */
export function toClientError(failure: unknown): unknown {
  if (failure instanceof SafeOperationError || failure instanceof EarlierOutcome) return failure;
  if (failure instanceof NotGroupedError) return failure;
  if (failure instanceof UnpublishedError) return heldUpBy(failure);
  if (failure instanceof NotPlainError) return new PathNotPlainError({ path: failure.path, what: failure.what });
  if (failure instanceof XattrRefusedError)
    return new LimitExceededError({ field: "set_xattrs", limit: "what the file system keeps with one file" });
  return volumeError(failure) ?? new InternalError(failure, "NOT_COMMITTED");
}

/**
 * The error for a call whose path has an earlier change that is committed, but could not be applied to the live file.
 * It copies the reason and status of the failure that blocks the earlier change.
 */
function heldUpBy(error: UnpublishedError): SafeOperationError {
  const { reason, status, facts } = toClientError(error.cause) as SafeOperationError;
  const [path] = error.paths;
  const sentence = `An earlier change is committed, but cannot be published at ${JSON.stringify(path)}. ${obstacleAndRemedyOf(error)} Nothing was changed; try again when that is corrected.`;
  const metadata = { ...facts.metadata, path, unpublished_operation_id: error.record.operation };
  // `remedy` is set if an operator must fix the cause. Then omit `retryAfterMs`, because background jobs retry every
  // error that has this field, and would do so in vain.
  const { retryAfterMs: _, ...lasting } = facts;
  return new SafeOperationError(reason, status, sentence, {
    ...(error.remedy ? lasting : facts),
    metadata,
    cause: error,
  });
}

export const obstacleAndRemedyOf = ({ cause, remedy }: UnpublishedError): string =>
  `${obstacleOf(cause).obstacle} ${remedy}`.trimEnd();

/** One sentence on what keeps a path from being changed. */
export function obstacleOf(failure: unknown): { obstacle: string; errno?: string } {
  if (failure instanceof NotPlainError) return { obstacle: `An entry of the type ${failure.what} is in the way.` };
  const errno = codeOf(failure) ?? "";
  const problem = errnoProblem(errno);
  return problem ? { obstacle: problem, errno } : { obstacle: "The volume does not answer as it should." };
}
