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
 * Throws if the change is committed, but could not be applied to the user-visible files. The pipeline treats that case
 * as a success, so that the audit trail and metrics count the commit. So handlers must call this before they report
 * success to the client.
 */
export function assertPublished(finished: Finished): Finished {
  if (finished.receipt.unpublished) throw finished.receipt.unpublished;
  return finished;
}
