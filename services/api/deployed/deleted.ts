/** What is deleted at a deployed path: files of its release, the release, or the link. */
import { type Timestamp, timestampFromMs, timestampMs } from "@bufbuild/protobuf/wkt";
import { PathNotFoundError } from "../../errors/index.js";
import type { FilePath } from "../../model/paths/path.js";
import { releaseOf } from "../../model/paths/release.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import type { Handler } from "../grpc/services.js";
import { formerLinkAbove } from "./former-link.js";
import { renamed } from "./reads.js";
import { redirected, resolve } from "./resolution.js";
import { ignoreUnresolvable } from "./unresolvable.js";

/** Redirects to the served release, unless only the time before the first deploy knows the path. */
async function inRelease<Request extends { readonly path: string }>(
  on: ApiDependencies,
  sent: Request,
  context: CallContext,
  followsLink: boolean,
) {
  const { path, rest } = (await resolve(on, sent.path, undefined, context).catch(ignoreUnresolvable)) ?? {};
  if (!path || !(rest || followsLink)) return sent;
  const isOnlyOlder =
    (await on.restores.isKnown(sent.path as FilePath)) && !(await on.restores.isKnown(path as FilePath));
  return isOnlyOlder ? sent : redirected(sent, { path }, context);
}

/**
 * Throws for a path that went with a deleted link. It would otherwise have no history, or come back as it was before
 * the first deploy. A path that has been used since then is an ordinary one.
 */
async function refuseBelowDeletedLink(on: ApiDependencies, path: string, { rights }: CallContext): Promise<void> {
  const former = await formerLinkAbove(on, path).catch(ignoreUnresolvable);
  if (!former?.rest || former.target.length > 0 || !rights.mayRead(former.link)) return;
  const head = await on.revisions.head(former.link);
  if (!head || head.change.kind.endsWith("_DIRECTORY")) return;
  for await (const each of on.restores.managed.within(path as FilePath))
    if (((await on.revisions.head(each))?.record.timeMs ?? 0) > head.record.timeMs) return;
  throw new PathNotFoundError(
    { path, link: former.link },
    `it was deployed, and its link is deleted. Restore ${former.link}.`,
  );
}

const msOf = (time: unknown): number => (time ? timestampMs(time as Timestamp) : Date.now());

export const listingDeleted =
  (on: ApiDependencies, list: Handler<"listDeleted">): Handler<"listDeleted"> =>
  async (sent, context) => {
    const request = await inRelease(on, sent, context, true);
    // The revision numbers stay, because UndeleteFile is redirected to the same release.
    if (request !== sent) return renamed(await list(request, context), request.path, sent.path, true);
    if (sent.summarize) await refuseBelowDeletedLink(on, sent.path, context);
    const answer = await list(sent, context);
    const link = answer.summary?.file;
    const release = releaseOf(sent.path, link?.last?.linkTarget);
    const path = `${sent.path}.releases/${release}` as FilePath;
    if (!release || (await on.mutations.files.peekAnyway(path)) || !(await on.restores.isKnown(path))) return answer;
    // The link alone would lead nowhere. A restore to a time at which both existed brings back both.
    const { summary } = await list(redirected(sent, { path }, context), context);
    const restoreMs = Math.min(msOf(summary?.restoreTime), msOf(link?.deletion?.createTime) - 1);
    return { summary: Object.assign({}, summary, { restoreTime: timestampFromMs(restoreMs) }) };
  };

export const undeleting =
  (on: ApiDependencies, undelete: Handler<"undeleteFile">): Handler<"undeleteFile"> =>
  async (sent, context) => {
    if (!sent.revision) await refuseBelowDeletedLink(on, sent.path, context);
    return await undelete(await inRelease(on, sent, context, false), context);
  };
