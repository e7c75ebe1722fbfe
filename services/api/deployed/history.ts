/** What retention and purges make of a deployed path, whose history lies in all of its releases. */
import { PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { hasSameRules, type Policy } from "../../history/manifest/policy.js";
import type { FilePath } from "../../model/path.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Handler } from "../grpc/services.js";
import { inRelease, type LinkAbove, linkAbove } from "./resolution.js";

/** The paths in an error must fit into the trailers of a call. */
const NAMES_LENGTH_MAX = 500;

/** These calls also take a path that the replica cannot reach. */
async function deployedAt(on: ApiDependencies, path: string): Promise<LinkAbove | undefined> {
  const above = await linkAbove(on, path).catch(() => undefined);
  return above?.current ? above : undefined;
}

/** The paths in the releases, also in deleted ones, that `path` stands for. Empty unless it is deployed. */
export async function releasePathsOf(on: ApiDependencies, path: string, signal: AbortSignal): Promise<FilePath[]> {
  const above = await deployedAt(on, path);
  if (!above?.current) return [];
  const releases = `${above.link}.releases` as FilePath;
  if (above.rest === "") return [releases];
  const numbers = new Set([above.current]);
  for await (const head of on.history.headsIn(releases)) {
    signal.throwIfAborted();
    numbers.add(Number.parseInt(head.path.slice(releases.length + 1), 10));
  }
  const known = new Set(numbers);
  // `isKnown` is true of every path while the index is away, so the loop would not end.
  const hasExisted = async (root: FilePath) =>
    (await on.mutations.files.peekAnyway(root)) ?? (await on.revisions.head(root));
  const found: number[] = [];
  for (const release of numbers) {
    signal.throwIfAborted();
    if (!(release > 0 && (known.has(release) || (await hasExisted(`${releases}/${release}` as FilePath))))) continue;
    // Deploys count up, so releases that are not packed yet adjoin a known one.
    numbers.add(release - 1).add(release + 1);
    if (await on.restores.isKnown(inRelease(above, release) as FilePath)) found.push(release);
  }
  return found.sort((left, right) => left - right).map((release) => inRelease(above, release) as FilePath);
}

/**
 * Extends a change of the policy of a deployed path to its releases. They get a stored policy of their own, so all
 * versions apply the same rules, and a policy that is stored already keeps its reach.
 */
export async function withReleasePolicies(on: ApiDependencies, sent: readonly Policy[], gone: readonly string[] = []) {
  const stored = new Map((await on.history.policies()).map((policy) => [policy.path, policy]));
  const named = new Set([...sent.map(({ path }) => path), ...gone]);
  const [added, removed, warnings] = [[...sent], [...gone], [] as string[]];
  for (const path of named) {
    const above = await deployedAt(on, path);
    if (!above) continue;
    const releases = `${above.link}.releases`;
    const policy = sent.find((each) => each.path === path);
    if (above.rest !== "") {
      if (!policy) continue;
      const advice = `give the policy to ${above.link}, which covers all releases`;
      // A stored one still applies to the revisions from before the first deploy.
      if (!stored.has(path)) throw new PathNotPlainError({ path, what: "symlink" }, advice);
      warnings.push(`The policy of ${path} does not reach the deployed files; ${advice}.`);
    } else if (!named.has(releases)) {
      const own = stored.get(releases);
      if (own && !hasSameRules(own, stored.get(path)) && !hasSameRules(own, policy))
        warnings.push(`The deployed files keep the policy of ${releases}; name that path to change it.`);
      else if (policy) added.push({ ...policy, path: releases });
      else removed.push(releases);
    }
  }
  return { added, removed, warnings };
}

/** A purge cannot be undone, so it removes only the history of the named path, and names the paths in the releases. */
export const namingReleases =
  (on: ApiDependencies, purge: Handler<"purgeRevisions">): Handler<"purgeRevisions"> =>
  async (sent, context) => {
    const { path } = sent;
    const paths = await releasePathsOf(on, path, context.signal);
    if (!paths[0]) return await purge(sent, context);
    const namesMax = Math.ceil(NAMES_LENGTH_MAX / paths[0].length);
    const names = paths.filter((each) => context.rights.mayRead(each)).slice(0, namesMax);
    if (names.length < paths.length)
      names.push(`that path in ${paths.length - names.length} more releases` as FilePath);
    const advice = `purge ${names.join(", ")}`;
    const answer = await purge(sent, context).catch((error: unknown) => {
      throw error instanceof PathNotFoundError ? new PathNotPlainError({ path, what: "symlink" }, advice) : error;
    });
    const isOfLink = paths[0] === `${path}.releases` && !sent.recursive;
    const warnings = [...(answer.warnings ?? []), `This does not reach the deployed files of ${path}; ${advice}.`];
    return { ...answer, complete: (isOfLink || sent.revision > 0n) && answer.complete === true, warnings };
  };
