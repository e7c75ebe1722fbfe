/** Resolves a deployed path (a symlink `P` to `P.releases/N`) to its release, now or at a point in history. */

import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import type { Point } from "#gen/common_pb.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import { releaseOf } from "../../model/paths/release.js";
import { spelled } from "../../model/paths/spelling.js";
import { NothingThenError } from "../../past/errors.js";
import { inRelease, type LinkAbove, linkAbove } from "../../read/query/link-above.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { findSnapshot } from "../grpc/point.js";
import { entryAt } from "../history/stat-past.js";
import { formerLinkAbove } from "./former-link.js";
import { ignoreUnresolvable } from "./unresolvable.js";

export interface PathResolution extends LinkAbove {
  /** The number of the release that the symlink led to ("served") at the requested point. */
  readonly release?: number | undefined;
  /**
   * The requested path, translated into that release's directory. Undefined if no release was found, or if the point is
   * a snapshot that contains only the symlink and not the release.
   */
  readonly path?: string | undefined;
}

export const linkWarning = ({ link, target, current, release }: PathResolution): string =>
  current || release
    ? `this reaches only the link; the deployed files lie in ${link}.releases`
    : `this reaches only the link, and not ${spelled(target)}, to which it leads`;

/**
 * Resolves the symlink at or above `path`. Undefined if there is none, or the caller may not read it. With a `point`,
 * it also finds a deployed path whose link has since been deleted, or leads elsewhere.
 */
export async function resolve(
  on: ApiDependencies,
  path: string,
  point: Pick<Point, "kind"> | undefined,
  context: CallContext,
): Promise<PathResolution | undefined> {
  const above = await linkAbove(on.mutations.files, path);
  if (above && !context.rights.mayRead(above.link)) return undefined;
  if (above?.current) return await releaseAt(on, above, point, context);
  if (!point?.kind.case) return above;
  // If the link's past target is not known, treat the path as not deployed. The call then reports what is missing.
  const then = await formerLinkAbove(on, path)
    .then((former) =>
      former && context.rights.mayRead(former.link) ? releaseAt(on, former, point, context) : undefined,
    )
    .catch(ignoreUnresolvable);
  return then?.release ? then : above;
}

async function releaseAt(
  on: ApiDependencies,
  above: LinkAbove,
  point: Pick<Point, "kind"> | undefined,
  context: CallContext,
): Promise<PathResolution> {
  const { link, current } = above;
  const at = (release: number | undefined) =>
    release ? { ...above, release, path: inRelease(above, release) } : above;
  const servedAt = (kind: Point["kind"]) =>
    entryAt(on, link, { kind }, context).then(
      ({ file }) => releaseOf(link, file.link),
      (error: unknown) => (error instanceof NothingThenError ? undefined : Promise.reject(error)),
    );
  const kind = point?.kind;
  if (!kind?.case) return at(current);
  if (kind.case !== "snapshot") return at(await servedAt(kind));
  const snapshot = await findSnapshot(kind.value, "snapshot", context.rights, on.history);
  const releases = `${link}.releases`;
  if (snapshot.path === link) return { ...above, release: await servedAt(kind) };
  if (isWithin(link, snapshot.path)) return at(await servedAt(kind));
  // A snapshot of the releases directory does not contain the link. Use the link's target at the snapshot's time.
  if (snapshot.path === releases) return at(await servedAt({ case: "time", value: timestampFromMs(snapshot.timeMs) }));
  if (!isWithin(snapshot.path, releases)) return above;
  return at(Number(snapshot.path.slice(releases.length + 1).split("/")[0]));
}

interface Paths {
  readonly path: string;
  readonly targetPath?: string;
}

/**
 * Returns a copy of `sent` with the paths from `change`. The copy is authorized again, and the audit entry lists both
 * the original and the new paths.
 */
export function redirected<Request extends Paths>(sent: Request, change: Paths, context: CallContext): Request {
  const request = { ...sent, ...change };
  context.audit?.concerns([sent.path, request.path, ...(request.targetPath ? [request.targetPath] : [])]);
  context.rights.admit(request);
  return request;
}

/**
 * If the request's path is deployed, returns a copy whose path lies in the current release. Otherwise returns `sent`.
 */
export async function inServedRelease<Request extends Paths>(on: ApiDependencies, sent: Request, context: CallContext) {
  const { path } = (await resolve(on, sent.path, undefined, context)) ?? {};
  return path ? redirected(sent, { path }, context) : sent;
}

/**
 * Like `inServedRelease`, for a request with revision numbers. The link keeps its own numbers, and so does a path that
 * has revisions from before the first deploy.
 */
export async function inReleaseUnlessKnown<Request extends Paths>(
  on: ApiDependencies,
  sent: Request,
  context: CallContext,
) {
  const { path, rest } = (await resolve(on, sent.path, undefined, context).catch(ignoreUnresolvable)) ?? {};
  if (!path || !rest || (await on.restores.isKnown(sent.path as FilePath))) return sent;
  return redirected(sent, { path }, context);
}
