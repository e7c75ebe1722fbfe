import { type Revision, RevisionSchema } from "#gen/common_pb.js";
import type { ListRevisionsRequest } from "#gen/recovery_service_pb.js";
import { eachOf } from "../../model/async/each.js";
import { revisionsOf } from "../../read/query/revisions.js";
import type { ApiDependencies } from "../dependencies.js";
import { AnswerBudget, fitting } from "../grpc/answer-size.js";
import { canonicalDirectory, canonicalPath, checkPageSize, checkVolume, refuse } from "../grpc/fields.js";
import { toMoveEnds, toRevision } from "../grpc/messages.js";
import { fromPageToken, refuseToken, toPageToken } from "../grpc/page-token.js";
import type { Rights } from "../grpc/rights.js";
import type { Handler } from "../grpc/services.js";
import { followedRevisions } from "./followed-revisions.js";
import { markPinned } from "./pins.js";

/** How many journal records are read concurrently. It is limited, because each may take a megabyte of memory. */
const READ_PARALLEL = 16;

export const listRevisions =
  (dependencies: ApiDependencies): Handler<"listRevisions"> =>
  async (request, { rights }) => {
    const { mutations, revisions: history, moveEnds } = dependencies;
    checkVolume(request.volume, mutations.volumeName);
    if (request.tree && request.follow) refuse("follow", "is not allowed with tree");
    if (request.tree) return await newestOfTree(dependencies, request, rights);
    if (request.follow) return await followedRevisions(dependencies, request, rights);
    const path = canonicalPath(request.path);
    const token = fromPageToken(request.pageToken);
    if (!/^[0-9]{0,15}$/.test(token)) refuseToken();
    const size = checkPageSize(request.pageSize);
    const budget = new AnswerBudget();
    const revisions: Revision[] = [];
    for await (const some of history.newest(path, Number(token), size)) {
      const messages = some.map((info) => toRevision(mutations.volumeName, info, rights));
      for (const [at, info] of some.entries())
        if (info.kind === "MOVE") Object.assign(messages[at]!, toMoveEnds(await moveEnds.of(info), rights));
      const fit = fitting(RevisionSchema, messages, budget);
      revisions.push(...fit);
      if (fit.length < some.length) break;
    }
    const last = revisions.at(-1)?.revision ?? 1n;
    const [hasOlder] = await Promise.all([
      history.hasOlder(path, Number(last)),
      markPinned(dependencies.history, revisions),
    ]);
    return {
      revisions,
      nextPageToken: hasOlder ? toPageToken(String(last)) : "",
    };
  };

/** One page with the newest revision of each path of a tree. Its token is the last path that it covers. */
async function newestOfTree(dependencies: ApiDependencies, request: ListRevisionsRequest, rights: Rights) {
  const { mutations, revisions: history, restores } = dependencies;
  const size = checkPageSize(request.pageSize);
  const paths = await restores.managed.page(canonicalDirectory(request.path), fromPageToken(request.pageToken), size);
  const found: (Revision | undefined)[] = [];
  await eachOf(paths, READ_PARALLEL, async (path, at) => {
    const head = await history.head(path);
    const info = head && revisionsOf(path, head).at(-1);
    found[at] = info && toRevision(mutations.volumeName, info, rights);
  });
  const newest = found.filter((revision) => revision !== undefined);
  const revisions = fitting(RevisionSchema, newest);
  await markPinned(dependencies.history, revisions);
  const last = revisions.length < newest.length ? revisions.at(-1)?.path : paths[size - 1];
  return { revisions, nextPageToken: toPageToken(last ?? "") };
}
