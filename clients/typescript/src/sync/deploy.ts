import { randomUUID } from "node:crypto";
import { posix } from "node:path";
import type { SafefileClient } from "../client.js";
import { FileType, type MutationResult } from "../gen/safefile/v1/common_pb.js";
import { timeOf } from "../modified-time.js";
import { climbsOut } from "../paths/outward-link.js";
import { checkDryRun } from "../refusal.js";
import { SafefileError } from "../safefile-error.js";
import type { TreeStep } from "../tree-steps.js";
import { isEmpty, readBoth } from "./comparison.js";
import { contextOf, type LocalTreeOptions, type RecordingContext, type SyncContext } from "./context.js";
import { type IsExcluded, NONE_EXCLUDED, withDescendants } from "./excluded.js";
import { againIfChanged } from "./local-change.js";
import { planOf, stepOf } from "./plan.js";
import { isOvertaken, Releases } from "./releases.js";
import type { SourceTree } from "./source-tree.js";
import { noteOutwardLinks } from "./source-tree.js";
import { type SyncSummary, summaryOf } from "./summary.js";
import { SyncError } from "./sync-error.js";
import { type TargetTree, unlessNotFound } from "./target-tree.js";
import { batchesOf, resumableId, transfer } from "./transfer.js";

/** The service stores no delta of a file up to this size, so naming a base would only lengthen the request. */
const WHOLE_BYTES_MAX = 64 * 1024;
export const RELEASES_KEPT = 5;

export interface DeployOptions extends LocalTreeOptions {
  /** How many releases stay, with the new one. At least 2. Default: 5. */
  readonly keep?: number | undefined;
  /**
   * Allow the deployed path to be an ordinary directory with files. Its contents are moved into a release of their own,
   * and it is replaced by a symbolic link. During that change, readers may briefly find files missing.
   */
  readonly replaceDirectory?: boolean | undefined;
  /** The bits that the directories above the releases do not get, if they are new. Default: the client's. */
  readonly umask?: number | undefined;
}

/** The result of a deploy. `changes` are the differences that readers of the deployed path see. */
export interface Deployed extends SyncSummary {
  /** The release that is served now, or in a dry run would be. */
  readonly release: number;
  /** False if the current release was equal to the local tree. */
  readonly isNew: boolean;
  /** If `isNew`: the release that was served before. */
  readonly previous?: number | undefined;
  /** The old releases that were deleted. */
  readonly removed: readonly number[];
  /** The error that prevented the deletion of an old release. The next deploy tries again. */
  readonly removalError?: unknown;
}

type DeploySettings = DeployOptions & { readonly keep: number; readonly times: boolean };

/**
 * Copies the local tree to a new release, the directory `PATH.releases/N`. Then points the symbolic link `path` to it,
 * so that readers switch atomically. These are separate transactions, because within a single transaction the link
 * could become visible before the files.
 */
export async function deploy(
  client: SafefileClient,
  local: string,
  path: string,
  options: DeployOptions = {},
): Promise<Deployed> {
  checkDryRun(options, "dryRun");
  const { keep = RELEASES_KEPT, times = true } = options;
  if (!(Number.isInteger(keep) && keep >= 2))
    throw new RangeError("keep must be at least 2, because readers may still be in the release before");
  if (path === "") throw new RangeError("path must not be the root of the volume");
  const context = contextOf(client, options);
  const isExcluded = withDescendants(options.isExcluded);
  return await againIfChanged(context, () => deployOnce(context, local, path, isExcluded, { ...options, keep, times }));
}

async function deployOnce(
  context: RecordingContext,
  local: string,
  path: string,
  isExcluded: IsExcluded,
  options: DeploySettings,
): Promise<Deployed> {
  const note = (message: string) => context.onNotice?.({ kind: "note", path, message });
  const releases = await Releases.read(context, path);
  const { found, current } = releases;
  const isPlain = found?.type === FileType.DIRECTORY;
  if (found?.type === FileType.FILE) throw new SyncError("target-in-the-way", `${path} is a file.`);
  const last = await releases.lastServed();
  const base = isPlain ? path : last && releases.pathOf(last);
  const { source, target } = await readBoth(context, local, base || undefined, isExcluded);
  if (isEmpty(source) && !options.allowEmpty)
    throw new SyncError(
      "source-empty",
      `${local} has no files.`,
      "Nothing was changed; set `allowEmpty` if you mean that.",
    );
  const isAdopted = isPlain && target.entries.size + target.leftOut.length > 1;
  if (isAdopted && !options.replaceDirectory)
    throw new SyncError(
      "target-is-directory",
      `${path} is a directory, and cannot become a link without a moment in which readers miss files.`,
      "Nothing was changed; set `replaceDirectory`, or deploy to a new path.",
    );
  if (isAdopted) checkAdoption(target, isExcluded);
  await noteOutwardLinks(context, source.values(), path);
  if ([...source].some(([relative, entry]) => entry.type === "symlink" && climbsOut(relative, entry.target)))
    await note(`a relative link counts from its place in the release, which lies in ${releases.directory}`);
  // Compare the local tree with the served release. `renamed` makes the plan report `PATH/a`, the name that readers
  // use, instead of `PATH.releases/N/a`.
  const plan = planOf(source, target.renamed(path), { delete: true, times: options.times, isExcluded: NONE_EXCLUDED });
  if (current && plan.changes.length === 0) {
    const pruned = options.dryRun
      ? { removed: (await releases.beside(current, options.keep)).filter((number) => number < current) }
      : await prune(context, path, current, options);
    return { ...summaryOf(plan, [], context.notices), ...pruned, release: current, isNew: false };
  }
  const previous = isAdopted ? releases.next : last;
  const release = releases.next + Number(isAdopted);
  const steps = [releases.markStep(release), ...buildSteps(source, target, releases.pathOf(release), options)];
  const switching = [releases.linkStep(release), releases.noteStep(release, previous)];
  if (isAdopted) {
    const { plainMode } = await context.client.stat(path, { signal: context.signal });
    switching.push(
      ...adoptionSteps(target, releases.pathOf(previous!), plainMode),
      releases.noteStep(previous!, undefined),
    );
  }
  const results: MutationResult[] = [];
  try {
    // Dry-run the steps of the switch first, so that a missing permission fails the deploy before any content is sent.
    await transfer(context, "", switching, { ...options, dryRun: true });
    const { lockId } = options;
    const checking = { validateOnly: true, signal: context.signal, ...(lockId && { lockId }) };
    await context.client.remove(releases.markOf(release), checking).catch(unlessNotFound);
    results.push(...(await build(context, releases, steps, options)));
    if (!options.dryRun) results.push(await switchTo(context, releases, release, switching, options));
  } catch (error) {
    if (!isOvertaken(error)) throw error;
    throw new SyncError(
      "overtaken",
      `Another deploy or change of ${path} came first.`,
      "This one has switched nothing; run it again to replace that.",
      { cause: error },
    );
  }
  const pruned = options.dryRun
    ? { removed: await releases.beside(previous, options.keep - 1) }
    : await prune(context, path, release, options);
  if (!isPlain) await noteExcluded(context, path, target, isExcluded);
  if (found?.type === FileType.SYMLINK && !current)
    await note(`${path} led to ${Buffer.from(found.linkTarget)}, which is no release; its log has that link`);
  return { ...summaryOf(plan, results, context.notices), ...pruned, release, previous, isNew: true };
}

/**
 * Warns about files in the previous release that match an exclude, such as uploads that an application wrote there. The
 * user may expect an exclude to preserve them. But the new release has only the files of the local tree.
 */
async function noteExcluded(
  { onNotice }: SyncContext,
  path: string,
  before: TargetTree,
  isExcluded: IsExcluded,
): Promise<void> {
  const gone = new Set<string>();
  for (const [relative, entry] of before.entries) {
    if (gone.has(posix.dirname(relative))) gone.add(relative);
    else if (relative !== "" && isExcluded(relative, entry.type === FileType.DIRECTORY)) {
      gone.add(relative);
      const advice = `it stays at ${entry.path} until that release is deleted. Keep such files beside ${path}, behind a link`;
      const message = `is excluded, so the new release lacks it; ${advice}`;
      await onNotice?.({ kind: "warning", path: `${path}/${relative}`, message });
    }
  }
}

/**
 * The steps that build a release. Files that are identical in the previous release are copied on the server. A changed
 * file names its predecessor as its delta base.
 */
function buildSteps(source: SourceTree, base: TargetTree, root: string, { times }: DeploySettings): TreeStep[] {
  return [...source].map(([relative, entry]): TreeStep => {
    // If two concurrent deploys chose the same release number, this precondition fails one of them.
    if (relative === "") return { ...stepOf(root, entry, times), ifRevision: 0 };
    const path = `${root}/${relative}`;
    const identical = entry.type === "file" && base.identicalTo(entry);
    if (!identical) {
      const step = stepOf(path, entry, times);
      const before = base.entries.get(relative);
      const hasBase = step.action === "write" && step.sizeBytes > WHOLE_BYTES_MAX && before?.type === FileType.FILE;
      return hasBase ? { ...step, deltaBasePath: before.path } : step;
    }
    const modifiedTime = times || !identical.updateTime ? timeOf(entry.mtimeNs) : identical.updateTime;
    return { action: "copy", path: identical.path, etag: identical.etag, target: path, mode: entry.mode, modifiedTime };
  });
}

/**
 * For `replaceDirectory`: throws if moving the directory's contents into a release would harm an entry. An excluded
 * entry would be deleted with that release, and a relative link out of the tree would point elsewhere.
 */
function checkAdoption({ entries }: TargetTree, isExcluded: IsExcluded): void {
  for (const [relative, { path, type, linkTarget }] of entries) {
    const problem =
      relative !== "" && isExcluded(relative, type === FileType.DIRECTORY)
        ? "is excluded, so it would leave the served tree, and be deleted with its release"
        : type === FileType.SYMLINK && climbsOut(relative, linkTarget) && "would lead elsewhere from within a release";
    if (problem)
      throw new SyncError(
        "target-in-the-way",
        `${path} ${problem}.`,
        "Nothing was changed; move it away, or deploy to a new path.",
      );
  }
}

/**
 * The steps that move the contents of a plain directory into their own release, so that the user can switch back to
 * them. The release's directory lacks the ACL of the plain one, so it gets `plainMode`, with which nobody gains a right.
 */
function adoptionSteps({ entries }: TargetTree, root: string, plainMode: number | undefined): TreeStep[] {
  return [...entries].flatMap(([relative, { path, mode, sticky }]): TreeStep[] => {
    if (relative === "") return [{ action: "directory", path: root, mode: plainMode ?? mode, sticky, ifRevision: 0 }];
    return relative.includes("/") ? [] : [{ action: "move", path, target: `${root}/${relative}` }];
  });
}

/** Builds the release. No reader sees it yet, so it may be written in several transactions. */
async function build(
  context: SyncContext,
  releases: Releases,
  all: readonly TreeStep[],
  options: DeploySettings,
): Promise<MutationResult[]> {
  const { client, signal } = context;
  const results: MutationResult[] = [];
  const label = `deploy ${releases.path}`;
  const batches = batchesOf(all);
  let salt = "";
  for (const steps of options.dryRun ? batches.slice(0, 1) : batches) {
    const send = () =>
      transfer(context, label, steps, {
        ...options,
        requestId: options.dryRun ? randomUUID() : resumableId(steps, options, releases.found?.etag, salt),
      });
    const { result } = await send();
    results.push(result);
    if (!result.replayed) continue;
    // The request id is derived from the steps. `replayed` means that the service knew the id, and returned an earlier
    // result without writing anything. That earlier release may have been deleted since. So check that the batch's last
    // entry exists, and otherwise send the batch again under a new id.
    const last = steps.at(-1)!;
    if (await client.stat(last.action === "copy" ? last.target : last.path, { signal }).catch(unlessNotFound)) continue;
    salt = randomUUID();
    results.push((await send()).result);
  }
  return results;
}

async function switchTo(
  context: SyncContext,
  releases: Releases,
  release: number,
  steps: readonly TreeStep[],
  options: DeploySettings,
): Promise<MutationResult> {
  const quiet = { ...context, onProgress: undefined, onTaskEnd: undefined };
  try {
    return (await transfer(quiet, "", [...steps, releases.unmarkStep(release)], options)).result;
  } catch (error) {
    // Another deploy came first, so remove the unused release. If that fails, too, the next deploy removes it.
    if (error instanceof SafefileError && isOvertaken(error))
      await transfer(quiet, "", releases.removalSteps(release), options).catch(() => undefined);
    throw error;
  }
}

/** Deletes old releases so that `keep` remain. Only releases with a lower number than `release` are deleted. */
async function prune(
  context: SyncContext,
  path: string,
  release: number,
  options: DeploySettings,
): Promise<Pick<Deployed, "removed" | "removalError">> {
  const removed: number[] = [];
  try {
    const releases = await Releases.read(context, path);
    if (releases.current !== release) return { removed };
    const unchanged: TreeStep = { action: "check", path, etag: releases.found!.etag };
    for (const number of await releases.beside(release, options.keep)) {
      // A higher number belongs to a deploy that is under way.
      if (number > release) continue;
      await transfer(
        { ...context, onProgress: undefined, onTaskEnd: undefined },
        "",
        [...releases.removalSteps(number), unchanged],
        options,
      );
      removed.push(number);
    }
  } catch (error) {
    if (!isOvertaken(error)) return { removed, removalError: error };
  }
  return { removed };
}
