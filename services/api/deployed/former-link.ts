/** Recognizes a deployed path whose link was deleted, or was pointed at something other than a release. */
import { ancestorsOf, type FilePath, problemOfPath } from "../../model/paths/path.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import { deploymentOf, type LinkAbove } from "../../read/query/link-above.js";
import type { ApiDependencies } from "../dependencies.js";
import { ignoreUnresolvable } from "./unresolvable.js";

/** Finds a missing path or a link, at or above `path`, that has revisions and releases. A missing one has no target. */
export async function formerLinkAbove(on: ApiDependencies, path: string): Promise<LinkAbove | undefined> {
  if (problemOfPath(path)) return undefined;
  for (const link of [path as FilePath, ...ancestorsOf(path as FilePath)]) {
    const live = await on.mutations.files.peekAnyway(link);
    if (live && !live.link) return undefined;
    const releases = `${link}.releases` as FilePath;
    if (
      !problemOfPath(releases) &&
      (await on.revisions.head(link).catch(ignoreUnknown)) &&
      (await hasReleases(on, releases))
    )
      return { link, target: live?.link ?? new Uint8Array(), rest: path.slice(link.length), current: undefined };
  }
  return undefined;
}

async function hasReleases({ mutations, restores }: ApiDependencies, releases: FilePath): Promise<boolean> {
  if (await mutations.files.peekAnyway(releases)) return true;
  for await (const _path of restores.managed.within(releases)) return true;
  return false;
}

/** The link of a deploy at or above `path`, present or former. */
export const everDeployed = async (on: ApiDependencies, path: string): Promise<LinkAbove | undefined> =>
  (await deploymentOf(on.mutations.files, path)) ?? (await formerLinkAbove(on, path).catch(ignoreUnresolvable));
