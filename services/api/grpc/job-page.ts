import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import type { JobLogEntry, JobRequest, JobView } from "../../jobs/job.js";
import { isJobId } from "../../jobs/job-store.js";
import type { Jobs, MayFollow } from "../../jobs/jobs.js";
import { Room } from "./answer-size.js";
import { checkPageSize, refuse } from "./fields.js";
import { fromPageToken, toPageToken } from "./page-token.js";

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
  if (last !== "" && !isJobId(last)) refuse("page_token", "must be the next_page_token of an earlier answer");
  const room = new Room();
  const page: MessageShape<Desc>[] = [];
  for await (const view of jobs.list(last, request.activeOnly, mayFollow)) {
    const message = await toMessage(view);
    if (page.length === size || !room.takes(schema, message)) return { page, nextPageToken: toPageToken(last) };
    page.push(message);
    last = view.job.id;
  }
  return { page, nextPageToken: "" };
}
