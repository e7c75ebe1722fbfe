import { z } from "zod";
import { type Revision, RevisionSchema } from "#gen/common_pb.js";
import type { ListRevisionsRequest } from "#gen/recovery_service_pb.js";
import { type FilePath, problemOfPath } from "../../model/paths/path.js";
import { CURSORS_MAX, FollowedLog, type PathCursor } from "../../read/query/followed-log.js";
import type { ApiDependencies } from "../dependencies.js";
import { ANSWER_BYTES_MAX, AnswerBudget, fitting } from "../grpc/answer-size.js";
import { canonicalPath, checkPageSize } from "../grpc/fields.js";
import { toMoveEnds, toRevision } from "../grpc/messages.js";
import { fromPageToken, refuseToken, toPageToken } from "../grpc/page-token.js";
import type { Rights } from "../grpc/rights.js";
import { markPinned } from "./pins.js";

const isPath = (path: unknown): boolean =>
  typeof path === "string" && path === path.normalize() && !problemOfPath(path);
const Cursors = z
  .array(
    z.object({ path: z.custom<FilePath>(isPath), before: z.int().positive(), scope: z.enum(["all", "file", "back"]) }),
  )
  .max(CURSORS_MAX);

/** Returns one page of ListRevisions with the option `follow`, which follows a file's history across moves. */
export async function followedRevisions(
  { mutations, revisions: history, moveEnds, history: store }: ApiDependencies,
  request: ListRevisionsRequest,
  rights: Rights,
) {
  const path = canonicalPath(request.path);
  const size = checkPageSize(request.pageSize);
  const cursors = request.pageToken ? cursorsOf(request.pageToken) : [{ path, before: 0, scope: "all" as const }];
  const log = new FollowedLog(history, moveEnds, (each) => rights.mayRead(each), cursors);
  // Use only half of the response size for revisions, because the page token may contain many long paths.
  const budget = new AnswerBudget(ANSWER_BYTES_MAX / 2);
  const revisions: Revision[] = [];
  let next = await log.peek();
  for (; next && revisions.length < size; next = await log.peek()) {
    const message = { ...toRevision(mutations.volumeName, next.info), ...toMoveEnds(next, rights) };
    if (fitting(RevisionSchema, [message], budget).length === 0) break;
    revisions.push(message);
    await log.pass(next);
  }
  await markPinned(store, revisions);
  const nextPageToken = next ? toPageToken(JSON.stringify(log.cursors)) : "";
  return { revisions, nextPageToken, followed: !log.isTruncated };
}

function cursorsOf(token: string): PathCursor[] {
  const text = fromPageToken(token);
  try {
    return Cursors.parse(JSON.parse(text));
  } catch {
    return refuseToken();
  }
}
