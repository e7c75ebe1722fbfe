import type { DiffTreeRequest } from "#gen/history_service_pb.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { canonicalDirectory } from "../grpc/fields.js";
import { linkWarning, redirected, resolve } from "./resolution.js";
import { ignoreUnresolvable } from "./unresolvable.js";

/** The trees that a diff compares. Each side of a deployed path is the release that was served at its point. */
export async function comparedTrees(on: ApiDependencies, sent: DiffTreeRequest, context: CallContext) {
  const sides = [sent.base, sent.target].map((point) => resolve(on, sent.path, point, context));
  // If the link's past target is not known, compare the link. The diff then reports the missing history.
  const found = (await Promise.all(sides).catch(ignoreUnresolvable)) ?? [];
  const onlyLink = found.find((each) => each?.release && !each.path);
  const treeOf = (path: string | undefined) =>
    canonicalDirectory(path && !onlyLink ? redirected(sent, { path }, context).path : sent.path);
  const trees = { base: treeOf(found[0]?.path), target: treeOf(found[1]?.path) };
  context.audit?.concerns([sent.path, trees.base, trees.target]);
  return { ...trees, note: onlyLink ? `The snapshot has no release, so ${linkWarning(onlyLink)}.` : "" };
}
