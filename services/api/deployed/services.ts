/**
 * What a deployed path means to each RPC. StartRestore has its rule in restore.ts, and all others follow no link.
 *
 *     reads                                        read the release
 *     captures, status, snapshots, usage, exports  work on the release, and name it in their answers
 *     schedules                                    are refused, since they would store no file
 *     retention, purges, watches                   act on the link and warn: they remove data, or outlast a release
 */
import { PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { pointOf } from "../grpc/point.js";
import type { Services } from "../grpc/services.js";
import { renamed, streamedRead, unaryRead } from "./reads.js";
import { linkAbove, linkWarning, redirected, resolve } from "./resolution.js";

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
  const warningsFor = async (path: string): Promise<string[]> => {
    // These calls also take a path that the replica cannot reach.
    const above = await linkAbove(on, path).catch(() => undefined);
    return above?.current ? [`${path}: ${linkWarning(above)}`] : [];
  };
  return {
    ...services,
    fileOps: {
      ...fileOps,
      statFile: unaryRead(on, fileOps.statFile),
      listFiles: unaryRead(on, fileOps.listFiles),
      readFile: streamedRead(on, fileOps.readFile),
      async *watchFiles(sent, context) {
        let isFirst = true;
        for await (const event of await fileOps.watchFiles(sent, context)) {
          yield isFirst ? { ...event, warnings: await warningsFor(sent.path) } : event;
          isFirst = false;
        }
      },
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
      async exportTree(sent, context) {
        const [point] = pointOf(sent);
        const { path, rest } = (await resolve(on, sent.path, point, context)) ?? {};
        // The archive has the paths of the release. `get -r` of version 0.4.0 would unpack them at wrong places.
        if (path && rest && !point) throw linkError(sent.path, `export ${path}`);
        return await recovery.exportTree(path ? redirected(sent, { path }, context) : sent, context);
      },
      async setRetention(sent, context) {
        const answer = await recovery.setRetention(sent, context);
        const warnings: string[] = [];
        for (const { path } of sent.policies) warnings.push(...(await warningsFor(path)));
        return { ...answer, warnings };
      },
      async applyRetention(sent, context) {
        return { ...(await recovery.applyRetention(sent, context)), warnings: await warningsFor(sent.path) };
      },
      async purgeRevisions(sent, context) {
        const above = await linkAbove(on, sent.path).catch(() => undefined);
        if (!above?.current) return await recovery.purgeRevisions(sent, context);
        const answer = await recovery.purgeRevisions(sent, context).catch((error: unknown) => {
          throw error instanceof PathNotFoundError
            ? linkError(sent.path, `purge it in each release of ${above.link}.releases`)
            : error;
        });
        const isOfLink = above.rest === "" && !sent.recursive;
        const warnings = [...(answer.warnings ?? []), `${sent.path}: ${linkWarning(above)}`];
        return { ...answer, complete: isOfLink && answer.complete === true, warnings };
      },
    },
  };
}
