// Restores of a *deployed path*: a symlink `P` to a release directory `P.releases/N`. The release that the symlink
// leads to is the *served* release.

import type { Point } from "#gen/common_pb.js";
import { OverwritePolicy, type StartRestoreRequest } from "#gen/recovery_service_pb.js";
import { ReleaseDeletedError } from "../../errors/index.js";
import { type FilePath, problemOfPath } from "../../model/paths/path.js";
import { inRelease } from "../../read/query/link-above.js";
import type { RestoreRequest } from "../../restore/request.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { refuse } from "../grpc/fields.js";
import { pointOf } from "../grpc/point.js";
import { redirected, releaseAt, resolve } from "./resolution.js";

interface ResolvedRestore extends Pick<RestoreRequest, "switchTo" | "missingRelease"> {
  readonly request: StartRestoreRequest;
  readonly warning?: string;
}

/**
 * Finds the release that `path` led to at `point`. Unlike `resolve`, it also works if the symlink has since been
 * deleted, or leads elsewhere.
 */
async function resolvePast(on: ApiDependencies, path: string, point: Pick<Point, "kind">, context: CallContext) {
  const found = await resolve(on, path, point, context);
  if (found?.current || found?.rest) return found;
  const link = path as FilePath;
  const releases = `${path}.releases` as FilePath;
  if (problemOfPath(link) || problemOfPath(releases) || !context.rights.mayRead(link)) return undefined;
  if (!found && (await on.mutations.files.peekAnyway(link))) return undefined;
  if (!(await on.restores.isKnown(releases))) return undefined;
  const gone = { link, target: new Uint8Array(), rest: "", current: undefined };
  // If the symlink's past target cannot be read, treat the path as not deployed. The restore then runs on the original
  // path, and itself reports any history that is missing.
  return await releaseAt(on, found ?? gone, point, context).catch(() => undefined);
}

/** Rewrites the restore of a deployed path into a restore of the release that was served at the requested point. */
export async function resolveRestore(
  on: ApiDependencies,
  sent: StartRestoreRequest,
  context: CallContext,
): Promise<ResolvedRestore> {
  const [point] = pointOf(sent);
  const found = point && (await resolvePast(on, sent.path, point, context));
  if (!found?.release) return { request: sent };
  const { link, rest, release, current, path } = found;
  const isCopy = sent.targetPath !== "";
  if (isCopy && rest === "" && !sent.tree) return { request: sent };
  if (!path) {
    if (!isCopy && !(await on.mutations.files.peekAnyway(`${link}.releases/${release}` as FilePath)))
      throw new ReleaseDeletedError({ path: link, release });
    return { request: sent, missingRelease: inRelease(found, release) };
  }
  const change = { path, tree: sent.tree || rest === "" };
  if (isCopy || release === current) return { request: redirected(sent, change, context) };
  const then = `is not allowed, because ${link} was release ${release} then`;
  if (rest !== "" && current) {
    if (sent.deleteExtra) refuse("delete_extra", `${then}; restore all of ${link}`);
    return { request: redirected(sent, { ...change, targetPath: inRelease(found, current) }, context) };
  }
  for (const field of ["include", "exclude"] as const)
    if (sent[field].length > 0) refuse(field, `${then}, and a part of a release must not be served`);
  const request = redirected(sent, change, context);
  if (sent.overwritePolicy === OverwritePolicy.NEVER && found.target.length > 0)
    return { request, warning: `${link} exists and is not overwritten, so release ${release} is not served.` };
  context.rights.demandTree("write", link);
  return { request, switchTo: { link, release } };
}
