/**
 * Adds support for *deployed paths* to the handlers. A deployed path lies at or below a symlink `P` that points to a
 * *release* directory `P.releases/N`. RPCs that are not listed here follow no symlinks.
 *
 * - Reads and exports read from the release. Their responses name the path that the caller sent.
 * - Captures, status, snapshots and usage work on the release. Their responses name the path in the release.
 * - Rollbacks and RPCs for deleted files work on the current release, if the path is below `P`.
 * - A schedule captures whichever release is current at each run (capture/schedule-store.ts).
 * - Restores and watches: see restore.ts and watch.ts. Retention and purges: see history.ts.
 */

import type { FilePath } from "../../model/paths/path.js";
import { shownOf } from "../../model/paths/release.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import type { Services } from "../grpc/services.js";
import { namingReleases } from "./history.js";
import { renamed, streamedRead, unaryRead } from "./reads.js";
import { inServedRelease, redirected, resolve } from "./resolution.js";

type Implemented = { readonly [Key in keyof Services]: Required<Services[Key]> };

export function withDeployedPaths(on: ApiDependencies, services: Services): Services {
  const { fileOps, history, capture, snapshots, recovery } = services as Implemented;
  const onRelease =
    <Request extends { readonly path: string }, Answer>(handler: (request: Request, context: CallContext) => Answer) =>
    async (sent: Request, context: CallContext): Promise<Awaited<Answer>> =>
      await handler(await inServedRelease(on, sent, context), context);
  /**
   * Redirects a path below the symlink to the served (current) release. A path that has its own revisions, from before
   * the first deploy, is not redirected.
   */
  const belowLink = async <Request extends { readonly path: string }>(sent: Request, context: CallContext) => {
    // Ignore errors here. If the path is inaccessible, the wrapped handler reports that.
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
        // If the symlink's past target cannot be read, list the original path. That listing reports any missing
        // history.
        const { path } = (await resolve(on, sent.path, sent.point, context).catch(() => undefined)) ?? {};
        if (!path) return await history.listPast(sent, context);
        return renamed(await history.listPast(redirected(sent, { path }, context), context), path, sent.path);
      },
      async listDeleted(sent, context) {
        const request = await belowLink(sent, context);
        const answer = await history.listDeleted(request, context);
        // The argument `true` keeps the revision numbers, which `renamed` would otherwise clear. The client can pass
        // them to UndeleteFile, because that RPC is redirected to the same release.
        return request === sent ? answer : renamed(answer, request.path, sent.path, true);
      },
      getUsage: onRelease(history.getUsage),
    },
    capture: {
      ...capture,
      getStatus: onRelease(capture.getStatus),
      checkExcludes: onRelease(capture.checkExcludes),
    },
    snapshots: {
      ...snapshots,
      async createSnapshot(sent, context) {
        // If this call is a retry, reuse the path of the snapshot that the first attempt made. A deploy may have
        // switched the symlink since, and with another release's path the call would not be recognized as a retry.
        const { path } =
          (await on.history.snapshots()).find(
            (each) => each.name === sent.name && sent.requestId !== "" && each.requestId === sent.requestId,
          ) ?? {};
        if (path === sent.path) return await snapshots.createSnapshot(sent, context);
        if (!path || shownOf(path)?.path !== sent.path) return await onRelease(snapshots.createSnapshot)(sent, context);
        return await snapshots.createSnapshot(redirected(sent, { path }, context), context);
      },
    },
    recovery: {
      ...recovery,
      rollbackFile: async (sent, context) => await recovery.rollbackFile(await belowLink(sent, context), context),
      undeleteFile: async (sent, context) => await recovery.undeleteFile(await belowLink(sent, context), context),
      purgeRevisions: namingReleases(on, recovery.purgeRevisions),
    },
  };
}
