import type { SafefileClient } from "../client.js";
import type { FileInfo } from "../gen/safefile/v1/common_pb.js";
import { checkDryRun } from "../refusal.js";
import { SafefileError } from "../safefile-error.js";
import type { TreeStep } from "../tree-steps.js";
import { contextOf, type LocalTreeOptions, type SyncContext } from "./context.js";
import { isOvertaken, Releases } from "./releases.js";
import { SyncError } from "./sync-error.js";
import { unlessNotFound } from "./target-tree.js";
import { transfer } from "./transfer.js";

export interface SwitchOptions extends Pick<LocalTreeOptions, "labels" | "lockId" | "signal"> {
  /** Default: the release before the current one. */
  readonly to?: number | undefined;
}

export interface Release {
  readonly release: number;
  /** Its directory. */
  readonly path: string;
  /** When it was first served. Undefined for never. */
  readonly switchTime: FileInfo["updateTime"];
  readonly current: boolean;
  /** Who deployed it. Empty for a caller without a name. */
  readonly identity: string;
  readonly labels: Readonly<Record<string, string>>;
}

async function releasesOf(context: SyncContext, path: string): Promise<Releases> {
  const all = await Releases.read(context, path);
  if (all.trees.size > 0) return all;
  throw new SyncError("no-releases", `${path} has no releases.`, "A deploy makes them.");
}

/**
 * Returns a transaction step that makes the switch fail if `release` is deleted concurrently. Returns undefined if the
 * release does not exist or was never served.
 */
async function keepingStep(context: SyncContext, all: Releases, release: number): Promise<TreeStep | undefined> {
  const note = all.trees.has(release) && all.notes.get(release);
  // A release N that was ever served has a file `N.json`, its *note*. Deleting a release deletes its note in the same
  // transaction. So if the note is unchanged, the release still exists.
  if (note) return { action: "check", path: note.path, etag: note.etag };
  const step = all.noteStep(release, undefined);
  // `unmarked` has the release directories that lack such a file, as after a restore of only the directory. If the
  // missing note has revisions in the history, the release was served once. Then accept it, and recreate the note.
  if (!all.unmarked.has(release)) return undefined;
  const revisions = context.client.revisions(step.path, { pageSize: 1, signal: context.signal });
  return (await revisions.next().catch(unlessNotFound)) && step;
}

/** Points a deployed path to another of its kept releases. */
export async function switchRelease(
  client: SafefileClient,
  path: string,
  options: SwitchOptions = {},
): Promise<{ release: number; previous: number | undefined }> {
  checkDryRun(options);
  const context = contextOf(client, options);
  const all = await releasesOf(context, path);
  const { current } = all;
  const wanted = options.to ?? (await (current ? all.previousOf(current) : all.lastServed()));
  const keeping = wanted && (await keepingStep(context, all, wanted));
  if (!wanted || !keeping) {
    const lack = options.to ? `no release ${options.to} that was ever served` : "no release before the current one";
    throw new SyncError("no-such-release", `${path} has ${lack}.`);
  }
  if (all.found && all.found.linkTarget.length === 0) throw new SyncError("target-in-the-way", `${path} is no link.`);
  const steps = [all.linkStep(wanted), keeping];
  if (wanted !== current)
    await transfer(context, "", steps, options).catch((error: unknown) => {
      if (isOvertaken(error)) throw new SyncError("overtaken", `Another deploy or change of ${path} came first.`);
      if (!(error instanceof SafefileError && error.outcome === "UNKNOWN")) throw error;
      throw new SyncError(
        "switch-unknown",
        "The switch may have been made or not.",
        `Repeat it with \`to: ${wanted}\`.`,
        { cause: error, release: wanted },
      );
    });
  return { release: wanted, previous: current };
}

/** The kept releases of a deployed path, newest first. */
export async function releases(
  client: SafefileClient,
  path: string,
  options: Pick<SwitchOptions, "signal"> = {},
): Promise<Release[]> {
  const all = await releasesOf(contextOf(client, options), path);
  const found: Release[] = [];
  for (const release of [...all.trees.keys()].sort((left, right) => right - left)) {
    const switchTime = all.notes.get(release)?.updateTime;
    const { identity = "", labels = {} } = (await all.deployOf(release)) ?? {};
    found.push({ release, path: all.pathOf(release), switchTime, current: release === all.current, identity, labels });
  }
  return found;
}
