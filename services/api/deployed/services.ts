/**
 * What a deployed path means to each RPC. All others follow no link.
 *
 *     reads, exports                      read the release, under the named path
 *     captures, status, snapshots, usage  work on the release, and name it in their answers
 *     rollbacks, deleted files            below the link, work on the served release
 *     schedules                           are refused, since they would store no file
 *     restores, watches                   see restore.ts and watch.ts
 *     retention, purges                   see history.ts
 */
import { PathNotPlainError } from "../../errors/index.js";
import type { FilePath } from "../../model/path.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import type { Services } from "../grpc/services.js";
import { namingReleases } from "./history.js";
import { renamed, streamedRead, unaryRead } from "./reads.js";
import { linkAbove, redirected, resolve } from "./resolution.js";

type Implemented = { readonly [Key in keyof Services]: Required<Services[Key]> };

const linkError = (path: string, remedy: string) => new PathNotPlainError({ path, what: "symlink" }, remedy);

export function withDeployedPaths(on: ApiDependencies, services: Services): Services {
  const { fileOps, history, capture, snapshots, recovery } = services as Implemented;
  const onRelease =
    <Request extends { readonly path: string }, Answer>(handler: (request: Request, context: CallContext) => Answer) =>
    async (sent: Request, context: CallContext): Promise<Awaited<Answer>> => {
      const { path } = (await resolve(on, sent.path, undefined, context)) ?? {};
      return await handler(path ? redirected(sent, { path }, context) : sent, context);
    };
  /** A path with revisions from before the first deploy keeps its own numbers, and so does the link. */
  const belowLink = async <Request extends { readonly path: string }>(sent: Request, context: CallContext) => {
    // The handler reports a path that the replica cannot reach.
    const { path, rest } = (await resolve(on, sent.path, undefined, context).catch(() => undefined)) ?? {};
    if (!path || !rest || (await on.restores.isKnown(sent.path as FilePath))) return sent;
    return redirected(sent, { path }, context);
  };
  return {
    ...services,
    fileOps: {
      ...fileOps,
      statFile: unaryRead(on, fileOps.statFile),
      listFiles: unaryRead(on, fileOps.listFiles),
      readFile: streamedRead(on, fileOps.readFile),
    },
    history: {
      ...history,
      statPast: unaryRead(on, history.statPast),
      readPast: streamedRead(on, history.readPast),
      async listPast(sent, context) {
        // The listing reports by itself what history cannot tell.
        const { path } = (await resolve(on, sent.path, sent.point, context).catch(() => undefined)) ?? {};
        if (!path) return await history.listPast(sent, context);
        return renamed(await history.listPast(redirected(sent, { path }, context), context), path, sent.path);
      },
      async listDeleted(sent, context) {
        const request = await belowLink(sent, context);
        const answer = await history.listDeleted(request, context);
        return request === sent ? answer : renamed(answer, request.path, sent.path);
      },
      getUsage: onRelease(history.getUsage),
    },
    capture: {
      ...capture,
      startCapture: onRelease(capture.startCapture),
      getStatus: onRelease(capture.getStatus),
      checkExcludes: onRelease(capture.checkExcludes),
      async setCaptureSchedule(sent, context) {
        const { link, current } = (await linkAbove(on, sent.path)) ?? {};
        if (current) throw linkError(sent.path, `give the schedule to ${link}.releases, where the deployed files lie`);
        return await capture.setCaptureSchedule(sent, context);
      },
    },
    snapshots: { ...snapshots, createSnapshot: onRelease(snapshots.createSnapshot) },
    recovery: {
      ...recovery,
      rollbackFile: async (sent, context) => await recovery.rollbackFile(await belowLink(sent, context), context),
      undeleteFile: async (sent, context) => await recovery.undeleteFile(await belowLink(sent, context), context),
      purgeRevisions: namingReleases(on, recovery.purgeRevisions),
    },
  };
}
