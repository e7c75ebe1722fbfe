/** Finds the release that a deployed path stands for, now or at a point. */
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import type { Point } from "#gen/common_pb.js";
import { ancestorsOf, type FilePath, isWithin, problemOfPath } from "../../model/path.js";
import { releaseOf } from "../../model/release.js";
import { spelled } from "../../model/spelling.js";
import { NothingThenError } from "../../past/errors.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { findSnapshot } from "../grpc/point.js";
import { entryAt } from "../history/stat-past.js";

/** The symbolic link at or above a path. */
export interface LinkAbove {
  readonly link: FilePath;
  readonly target: Uint8Array;
  /** What follows the link in the path, with its slash. */
  readonly rest: string;
  /** The release that it leads to. Undefined for a link that no deploy has made. */
  readonly current: number | undefined;
}

export interface Resolution extends LinkAbove {
  /** The release that was served at the point. */
  readonly release?: number | undefined;
  /** The path within that release. Undefined if the point is a snapshot of the link alone. */
  readonly path?: string | undefined;
}

export const inRelease = ({ link, rest }: LinkAbove, release: number): string => `${link}.releases/${release}${rest}`;

export const linkWarning = ({ link, target, current }: LinkAbove): string =>
  current
    ? `this reaches only the link; the deployed files lie in ${link}.releases`
    : `this reaches only the link, and not ${spelled(target)}, to which it leads`;

/** Undefined also for an invalid path, which the handler refuses. */
export async function linkAbove({ mutations }: ApiDependencies, path: string): Promise<LinkAbove | undefined> {
  if (problemOfPath(path)) return undefined;
  for (const link of [path as FilePath, ...ancestorsOf(path as FilePath)]) {
    const found = await mutations.files.peekAnyway(link);
    if (!found) continue;
    const target = found.link;
    return target && { link, target, rest: path.slice(link.length), current: releaseOf(link, target) };
  }
  return undefined;
}

/** Undefined without a link that the caller may read. */
export async function resolve(
  on: ApiDependencies,
  path: string,
  point: Pick<Point, "kind"> | undefined,
  context: CallContext,
): Promise<Resolution | undefined> {
  const above = await linkAbove(on, path);
  if (!above || !context.rights.mayRead(above.link)) return undefined;
  const { link, current } = above;
  if (!current) return above;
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
  // A snapshot of all releases lacks the link, so its time decides.
  if (snapshot.path === releases) return at(await servedAt({ case: "time", value: timestampFromMs(snapshot.timeMs) }));
  if (!isWithin(snapshot.path, releases)) return above;
  return at(Number(snapshot.path.slice(releases.length + 1).split("/")[0]));
}

interface Paths {
  readonly path: string;
  readonly targetPath?: string;
}

/** The request with other paths. The policies must allow it, too, and the audit trail gets the paths of both. */
export function redirected<Request extends Paths>(sent: Request, change: Paths, context: CallContext): Request {
  const request = { ...sent, ...change };
  context.audit?.concerns([sent.path, request.path, ...(request.targetPath ? [request.targetPath] : [])]);
  context.rights.admit(request);
  return request;
}
