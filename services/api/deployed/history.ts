/**
 * Retention and purges for a *deployed path*. A deploy writes a tree into a new numbered *release* directory
 * `P.releases/N`, and points the symlink `P` at it. So the history of `P/a` is stored under `P.releases/1/a`,
 * `P.releases/2/a`, and so on.
 */
import { PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { hasSameRules, type Policy, policyOf } from "../../history/manifest/policy.js";
import { type FilePath, problemOfPath, treesAbove } from "../../model/paths/path.js";
import { deploymentOf, inRelease } from "../../read/query/link-above.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Handler } from "../grpc/services.js";
import { everDeployed } from "./former-link.js";

/** The approximate limit on the total length of the paths in an error, which must fit into the gRPC trailers. */
const NAMES_LENGTH_MAX = 500;

/**
 * Maps a deployed path such as `P/a` to `P.releases/N/a` for each release `N`, including deleted releases. Returns an
 * empty list if `path` is not deployed.
 */
export async function releasePathsOf(on: ApiDependencies, path: string, signal: AbortSignal): Promise<FilePath[]> {
  const above = await everDeployed(on, path);
  if (!above) return [];
  const releases = `${above.link}.releases` as FilePath;
  if (above.rest === "") return [releases];
  const numbers = new Set(above.current ? [above.current] : []);
  if (!above.current)
    for (const each of await on.restores.managed.page(releases, releases, 1))
      numbers.add(Number.parseInt(each.slice(releases.length + 1), 10));
  for await (const head of on.history.headsIn(releases)) {
    signal.throwIfAborted();
    numbers.add(Number.parseInt(head.path.slice(releases.length + 1), 10));
  }
  const known = new Set(numbers);
  // The loop below tries adjacent release numbers until it reaches one that never existed. It cannot test that with
  // `restores.isKnown`, which returns true for every path while the Redis index is unavailable.
  const hasExisted = async (root: FilePath) =>
    (await on.mutations.files.peekAnyway(root)) ?? (await on.revisions.head(root));
  const found: number[] = [];
  for (const release of numbers) {
    signal.throwIfAborted();
    if (!(release > 0 && (known.has(release) || (await hasExisted(`${releases}/${release}` as FilePath))))) continue;
    // `headsIn` above finds only releases that compaction has already packed. Release numbers are consecutive, so add
    // both neighbors to find the others. This loop also visits the numbers that are added to the set.
    numbers.add(release - 1).add(release + 1);
    if (await on.restores.isKnown(inRelease(above, release))) found.push(release);
  }
  return found.sort((left, right) => left - right).map((release) => inRelease(above, release));
}

/**
 * Finds the `P.releases` directories that a change to the retention policies of `paths` can affect. `P` is any of
 * `paths`, or any of their ancestors.
 */
export async function releasesUnder(on: ApiDependencies, paths: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const tree of new Set(paths.flatMap((path) => [path, ...treesAbove(path)]))) {
    const releases = `${tree}.releases` as FilePath;
    // If the check fails, assume that the directory has a history.
    if (tree && !problemOfPath(releases) && (await on.restores.isKnown(releases).catch(() => true)))
      found.push(releases);
  }
  return found;
}

/**
 * Returns a warning if `path` is deployed, and its files in the current release are retained by other rules than the
 * policy for `path` specifies. Otherwise returns "".
 */
export async function policyWarning(on: ApiDependencies, all: readonly Policy[], path: string): Promise<string> {
  const found = await deploymentOf(on.mutations.files, path);
  if (!found) return "";
  const ruling = policyOf(all, found.served);
  if (hasSameRules(ruling, policyOf(all, path))) return "";
  if (ruling && ruling.path !== path) return `The deployed files of ${path} follow the policy of ${ruling.path}.`;
  return `The deployed files of ${path} keep more than this. To remove more, give a policy to ${found.link}.releases.`;
}

/**
 * Wraps PurgeRevisions. A purge is irreversible, so it is never redirected to the releases. Instead, a warning or error
 * lists the release paths that the caller may want to purge.
 */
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
