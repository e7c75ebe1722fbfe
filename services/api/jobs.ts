/** What the RPCs about restores, captures and tree jobs share. */

import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import type { Status } from "#rpc/status_pb.js";
import {
  hasEnded,
  incompleteOf,
  type JobKind,
  type JobLogEntry,
  type JobRequest,
  type JobStatus,
  type JobView,
} from "../jobs/job.js";
import { isJobId } from "../jobs/job-store.js";
import type { Jobs, MayFollow } from "../jobs/jobs.js";
import { errorOf, type StoredError } from "../jobs/stored-error.js";
import { AnswerBudget } from "./grpc/answer-size.js";
import type { CallContext } from "./grpc/call.js";
import { checkPageSize } from "./grpc/fields.js";
import { fromPageToken, refuseToken, toPageToken } from "./grpc/page-token.js";
import type { Rights } from "./grpc/rights.js";
import { shownStored } from "./grpc/shown.js";
import { toIncompleteStatus, toStatus } from "./grpc/status.js";

/** One page of the jobs of a kind, newest first. */
export async function jobPage<Request extends JobRequest, Entry extends JobLogEntry, Desc extends DescMessage>(
  jobs: Jobs<Request, Entry>,
  request: { readonly pageSize: number; readonly pageToken: string; readonly activeOnly: boolean },
  mayFollow: MayFollow<Request>,
  schema: Desc,
  toMessage: (view: JobView<Request, Entry>) => MessageShape<Desc> | Promise<MessageShape<Desc>>,
): Promise<{ page: MessageShape<Desc>[]; nextPageToken: string }> {
  const size = checkPageSize(request.pageSize);
  let last = fromPageToken(request.pageToken);
  if (last !== "" && !isJobId(last)) refuseToken();
  const budget = new AnswerBudget();
  const page: MessageShape<Desc>[] = [];
  for await (const view of jobs.list(last, request.activeOnly, mayFollow)) {
    const message = await toMessage(view);
    if (page.length === size || !budget.takes(schema, message)) return { page, nextPageToken: toPageToken(last) };
    page.push(message);
    last = view.job.id;
  }
  return { page, nextPageToken: "" };
}

/**
 * Returns a test for whether the caller may see a job. That is true for the job's creator, and for administrators if
 * access policies are configured.
 */
export const followedBy =
  ({ caller, rights, audit }: Pick<CallContext, "caller" | "rights" | "audit">): MayFollow =>
  ({ identity, path }) => {
    const mayFollow = identity === caller.identity || (rights.isLimited && rights.mayAdminister());
    if (!mayFollow) audit?.conceals([path]);
    return mayFollow;
  };

/** The fields that the message of every kind of job has. */
export const toJobFields = ({ job, status }: JobView<JobRequest, JobLogEntry>, rights: Rights) => ({
  error: status.error && toShownError(status.error, rights),
  createTime: timestampFromMs(job.createTimeMs),
  endTime: status.endTimeMs === undefined ? undefined : timestampFromMs(status.endTimeMs),
  incarnation: status.runner,
  traceId: job.traceId,
  identity: job.request.identity,
  takeovers: status.takeovers,
});

/** Whether a job waits for its turn. */
export const isQueued = (status: JobStatus): boolean => status.isQueued === true && !hasEnded(status);

/** The progress fields, common to all kinds of job, that say whether the job completed all its work. */
export function toCompletion<Request, Entry extends JobLogEntry>(
  kind: JobKind<Request, Entry>,
  view: JobView<Request, Entry>,
  rights: Rights,
): { complete: boolean; incompleteError?: Status } {
  const { job, status } = view;
  const incomplete = incompleteOf(kind, view);
  if (!incomplete) return { complete: hasEnded(status) };
  const failure = status.error && shownStored(errorOf(status.error), rights);
  const message = failure ? `${incomplete.sentence} Its last step failed: ${failure.message}` : incomplete.sentence;
  const metadata = { job_id: job.id, cause: incomplete.cause, ...(failure && { failure_reason: failure.reason }) };
  return { complete: false, incompleteError: toIncompleteStatus(message, metadata) };
}

export const toShownError = (error: StoredError, rights: Rights): Status =>
  toStatus(shownStored(errorOf(error), rights));
