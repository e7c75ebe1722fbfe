import { NotPublishedError } from "../../errors/index.js";
import { obstacleAndRemedyOf, obstacleOf } from "../../storage/protocol/client-error.js";
import type { UnpublishedError } from "../../storage/protocol/unpublished.js";
import type { Finished } from "./pipeline.js";

/** The client error for a change that is committed, while live paths do not show it. */
export const notPublished = (error: UnpublishedError): NotPublishedError =>
  new NotPublishedError(
    {
      paths: error.paths,
      operationId: error.record.operation,
      ...obstacleOf(error.cause),
      obstacle: obstacleAndRemedyOf(error),
    },
    error,
  );

/**
 * Throws if the change is committed but not visible in the live files. The pipeline returns a receipt for every commit,
 * so that the audit trail and metrics count it; handlers call this before they report success.
 */
export function assertPublished(finished: Finished): Finished {
  if (finished.receipt.unpublished) throw finished.receipt.unpublished;
  return finished;
}
