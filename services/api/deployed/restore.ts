import type { StartRestoreRequest } from "#gen/recovery_service_pb.js";
import { ReleaseDeletedError } from "../../errors/index.js";
import type { FilePath } from "../../model/path.js";
import type { RestoreRequest } from "../../restore/request.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { refuse } from "../grpc/fields.js";
import { pointOf } from "../grpc/point.js";
import { inRelease, redirected, resolve } from "./resolution.js";

interface ResolvedRestore extends Pick<RestoreRequest, "switchTo"> {
  readonly request: StartRestoreRequest;
  readonly warning?: string;
}

/** Turns the restore of a deployed path into one of the release that was served at its point. */
export async function resolveRestore(
  on: ApiDependencies,
  sent: StartRestoreRequest,
  context: CallContext,
): Promise<ResolvedRestore> {
  const [point] = pointOf(sent);
  const found = point && (await resolve(on, sent.path, point, context));
  if (!found?.release || !found.current) return { request: sent };
  const { link, rest, release, current, path } = found;
  const isCopy = sent.targetPath !== "";
  if (isCopy && rest === "" && !sent.tree) return { request: sent };
  if (!path) {
    if (!isCopy && !(await on.mutations.files.peekAnyway(`${link}.releases/${release}` as FilePath)))
      throw new ReleaseDeletedError({ path: link, release });
    return { request: sent, warning: `the snapshot has only the link to release ${release}, and none of its files` };
  }
  const change = { path, tree: sent.tree || rest === "" };
  if (isCopy || release === current) return { request: redirected(sent, change, context) };
  const then = `is not allowed, because ${link} was release ${release} then`;
  if (rest !== "") {
    if (sent.deleteExtra) refuse("delete_extra", `${then}; restore all of ${link}`);
    return { request: redirected(sent, { ...change, targetPath: inRelease(found, current) }, context) };
  }
  for (const field of ["include", "exclude"] as const)
    if (sent[field].length > 0) refuse(field, `${then}, and a part of a release must not be served`);
  const request = redirected(sent, change, context);
  context.rights.demandTree("write", link);
  return { request, switchTo: { link, release } };
}
