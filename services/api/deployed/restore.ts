// Restores of a *deployed path*: a symlink `P` to a release directory `P.releases/N`. The release that the symlink
// leads to is the *served* release.

import { OverwritePolicy, type StartRestoreRequest } from "#gen/recovery_service_pb.js";
import { ReleaseDeletedError } from "../../errors/index.js";
import type { FilePath } from "../../model/paths/path.js";
import { openAlarmsIn } from "../../model/snapshot.js";
import { inRelease } from "../../read/query/link-above.js";
import type { RestoreRequest } from "../../restore/request.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { refuse } from "../grpc/fields.js";
import { pointOf } from "../grpc/point.js";
import { redirected, resolve } from "./resolution.js";

interface ResolvedRestore extends Pick<RestoreRequest, "switchTo" | "missingRelease"> {
  readonly request: StartRestoreRequest;
  readonly warning?: string;
}

/** Rewrites the restore of a deployed path into a restore of the release that was served at the requested point. */
export async function resolveRestore(
  on: ApiDependencies,
  sent: StartRestoreRequest,
  context: CallContext,
): Promise<ResolvedRestore> {
  const [point] = pointOf(sent);
  const found = point && (await resolve(on, sent.path, point, context));
  if (!found?.release) return { request: sent };
  const { link, rest, release, current, path } = found;
  const isCopy = sent.targetPath !== "";
  if (isCopy && rest === "" && !sent.tree) return { request: sent };
  if (!isCopy && rest !== "" && !current)
    refuse("path", `lies below ${link}, which serves no release; restore all of ${link}`);
  if (!path) {
    const root = `${link}.releases/${release}` as FilePath;
    if (isCopy || (await on.mutations.files.peekAnyway(root)))
      return { request: sent, missingRelease: inRelease(found, release) };
    // If the link and its release were lost together, each has an alarm. The command of the link's restores both.
    const states = openAlarmsIn(await (await on.history.catalog()).goodStates()).map(({ good }) => good);
    const ofRelease = states.findLast((each) => each.path === root);
    if (!ofRelease || !states.some(({ name }) => name === sent.point.value))
      throw new ReleaseDeletedError({ path: link, release });
    return await resolveRestore(on, { ...sent, point: { case: "asOfSnapshot", value: ofRelease.name } }, context);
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
