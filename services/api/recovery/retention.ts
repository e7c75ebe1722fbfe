import { randomUUID } from "node:crypto";
import { RevisionRangeSchema } from "#gen/recovery_service_pb.js";
import { PathNotFoundError } from "../../errors/index.js";
import type { Policy } from "../../history/manifest/policy.js";
import type { Retained } from "../../history/prune.js";
import { fixedPartOf } from "../../model/paths/pattern.js";
import type { ApiDependencies } from "../dependencies.js";
import { policyWarning, releasePathsOf, releasesUnder } from "../deployed/history.js";
import { fitting } from "../grpc/answer-size.js";
import { canonicalDirectory, checkRequestId, checkVolume, refuse } from "../grpc/fields.js";
import { toDuration } from "../grpc/messages.js";
import type { Services } from "../grpc/services.js";
import { partsAfterPrune, UNMEASURED } from "../history/history-parts.js";
import { changedPolicies, fromPolicies, refuseGlob, toPolicies, toRanges } from "./retention-policies.js";

const sumOf = (first: Retained, next: Retained): Retained => ({
  incomplete: first.incomplete || next.incomplete || "",
  revisionsSeen: first.revisionsSeen + next.revisionsSeen,
  revisionsRemoved: first.revisionsRemoved + next.revisionsRemoved,
  bytesRemoved: first.bytesRemoved + next.bytesRemoved,
  bytesFreed: first.bytesFreed + next.bytesFreed,
  pathsForgotten: first.pathsForgotten + next.pathsForgotten,
  removed: [...first.removed, ...next.removed],
  isTruncated: first.isTruncated || next.isTruncated,
});

const literalWarning = (path: string): string =>
  `In ${path}, * is only the entry of that very name. For any name, remove this policy and set it again.`;

async function withWarnings(on: ApiDependencies, all: readonly Policy[]) {
  const policies = toPolicies(all);
  for (const policy of policies)
    policy.warning = policy.literal ? literalWarning(policy.path) : await policyWarning(on, all, policy.path);
  return { policies };
}

/** The RPCs about retention. */
export const retentionHandlers = (on: ApiDependencies): Services["recovery"] => ({
  async getRetention(request) {
    const { volumeName, history } = on;
    checkVolume(request.volume, volumeName);
    return await withWarnings(on, await history.policies());
  },

  async setRetention(request, { audit }) {
    const { volumeName, history, restores } = on;
    checkVolume(request.volume, volumeName);
    const added = fromPolicies(request.policies);
    const removed = request.removePaths.map((path, at): string => canonicalDirectory(path, `remove_paths[${at}]`));
    if (added.length + removed.length === 0) refuse("policies", "or remove_paths must be given");
    const paths = new Set(added.map(({ path }) => path));
    if (removed.some((path) => paths.has(path))) refuse("remove_paths", "must not name a path of policies");
    const present = new Set((await history.policies()).map(({ path }) => path));
    for (const [at, { path }] of added.entries()) await refuseGlob(path, `policies[${at}].path`, restores);
    for (const [at, path] of removed.entries())
      if (!present.has(path)) await refuseGlob(path, `remove_paths[${at}]`, restores);
    if (added.length === 0 && !removed.some((path) => present.has(path))) audit?.changesNothing();
    const due = await releasesUnder(on, [...paths, ...removed].map(fixedPartOf));
    return await withWarnings(on, await history.setPolicies((now) => changedPolicies(now, added, removed), due));
  },

  async applyRetention(request, { signal, rights, audit }) {
    const { volumeName, history, restores } = on;
    const startMs = performance.now();
    const { dryRun, trustClock } = request;
    checkVolume(request.volume, volumeName);
    const path = canonicalDirectory(request.path);
    const requestId = checkRequestId(request.requestId, "request_id") || randomUUID();
    if (trustClock && path !== "") refuse("trust_clock", "holds for the whole volume, so path must be empty");
    const tried = fromPolicies(request.policies);
    if (tried.length > 0 && !dryRun) refuse("policies", "is allowed only with dry_run; set them with SetRetention");
    for (const [at, policy] of tried.entries()) await refuseGlob(policy.path, `policies[${at}].path`, restores);
    const inReleases = await releasePathsOf(on, path, signal);
    const trees = path === "" || (await restores.isKnown(path)) ? [path, ...inReleases] : inReleases;
    // Fail for an unknown path. Otherwise a typo would look like a successful run with nothing to remove.
    if (trees.length === 0) throw new PathNotFoundError({ path });
    if (inReleases.length > 0) audit?.concerns([path, ...inReleases]);
    const policies = tried.length > 0 ? changedPolicies(await history.policies(), tried) : undefined;
    const warnings: string[] = [];
    for (const policy of tried) warnings.push(await policyWarning(on, policies ?? [], policy.path));
    const wanted = { dryRun, policies, trustsClock: trustClock, signal };
    const results: Retained[] = [];
    for (const tree of trees)
      results.push(await history.applyRetention({ ...wanted, path: tree, catchesUp: results.length === 0 }));
    const retained = results.reduce(sumOf);
    if (retained.revisionsRemoved + retained.pathsForgotten === 0 && !trustClock) audit?.changesNothing();
    const ranges = toRanges(retained.removed.filter((range) => rights.mayRead(range.path)));
    const removed = fitting(RevisionRangeSchema, ranges);
    const parts = await partsAfterPrune(history, { trees, policies, trustsClock: trustClock, rights, signal });
    if (!parts) warnings.push(UNMEASURED);
    return {
      parts: parts ?? [],
      revisionsSeen: BigInt(retained.revisionsSeen),
      revisionsRemoved: BigInt(retained.revisionsRemoved),
      bytesRemoved: BigInt(retained.bytesRemoved),
      bytesFreed: BigInt(retained.bytesFreed),
      pathsForgotten: BigInt(retained.pathsForgotten),
      removed,
      truncated: retained.isTruncated || removed.length < ranges.length,
      duration: toDuration(performance.now() - startMs),
      requestId,
      warnings: warnings.filter(Boolean),
      incomplete: retained.incomplete,
      ...(history.heldMs > 0 && !trustClock && { heldBack: toDuration(history.heldMs) }),
    };
  },
});
