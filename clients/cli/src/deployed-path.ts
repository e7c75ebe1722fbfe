/**
 * Handles deployed paths. `deploy` stores each release in a directory `PATH.releases/N`, and makes PATH a symbolic link
 * to the current release. When a command is given such a path, this module asks the service to resolve the link. It
 * then prints the release's path, or warns that the command affects only the link and not the files.
 */
import { FileOpsService, isReason, type PathResolution, SafefileError } from "@safefile/client";
import { releaseOf } from "@safefile/client/internal/paths/release-link";
import { pointMessage } from "@safefile/client/internal/point";
import type { Command } from "commander";
import { baseName, type CommandContext, volumePath } from "./command-context.js";
import { asOfFrom, type PointFlags } from "./commands/point.js";
import { CliError, EXIT } from "./failure.js";

/**
 * The commands whose path argument is always replaced by the path in the release, for example `site/a` by
 * `site.releases/3/a`.
 */
const OF_RELEASE = ["du", "status", "capture", "export", "snapshot create", "get -r"];
/**
 * The commands that read a path. For live files the service follows the link itself. For a past state, the path
 * argument is first replaced by the path in the release that was current then.
 */
const READS = ["cat", "get", "ls", "stat"];
/**
 * The commands whose path argument is never replaced. They print a warning if they would reach only the link and miss
 * the deployed files.
 */
const OF_LINK = ["retention", "prune", "purge", "watch", "cp -r"];

interface Flags extends PointFlags {
  readonly every?: number;
  readonly recursive?: boolean;
  readonly followReleases?: boolean;
}

interface Resolution extends Omit<PathResolution, "$typeName"> {
  /**
   * Set if the replica is older than version 0.5 and cannot resolve links, so that `resolutionOf` has read the live
   * link instead. `releasePath` is then in the current release, even if a past state was requested.
   */
  readonly isOfOldReplica?: boolean;
}

export const hasMetLink = (error: unknown): boolean =>
  isReason(error, "PATH_INVALID") && error.metadata.what === "symlink";

/**
 * Resolves the symbolic link at or above `path`. Returns undefined if there is no link. Also returns undefined if the
 * service rejects the request, because the command's own call will then get the same error and report it.
 */
export async function resolutionOf(
  context: CommandContext,
  path: string,
  flags: PointFlags = {},
): Promise<Resolution | undefined> {
  const { client, volume, signal } = context;
  if (path === "") return undefined;
  const asOf = asOfFrom(flags);
  const request = { volume, path, resolve: { point: asOf && pointMessage(asOf) } };
  const answer = await client
    .call(FileOpsService.method.statFile, request, { signal })
    .catch(async (error: unknown) => {
      if (hasMetLink(error)) return "below a link" as const;
      if (error instanceof SafefileError && (error.reason !== undefined || error.status === "UNIMPLEMENTED"))
        return undefined;
      throw error;
    });
  if (answer === "below a link") {
    const above = await resolutionOf(context, path.slice(0, Math.max(0, path.lastIndexOf("/"))));
    return above?.releasePath ? { ...above, releasePath: `${above.releasePath}/${baseName(path)}` } : above;
  }
  if (answer?.resolution?.linkPath) return answer.resolution;
  // A replica before version 0.5 ignores `resolve` and returns a plain stat. Derive the release from the link's target.
  const linkTarget = answer?.file?.linkTarget;
  if (!linkTarget?.length) return undefined;
  const release = releaseOf(path, linkTarget);
  return {
    linkPath: path,
    linkTarget,
    currentRelease: BigInt(release ?? 0),
    releasePath: release ? `${path}.releases/${release}` : "",
    linkWarning: `this reaches only the link${release ? `; the deployed files lie in ${path}.releases` : ""}`,
    isOfOldReplica: true,
  };
}

/** Prints the release path that a deployed path resolves to, and returns it. */
export function noteRelease({ output }: CommandContext, path: string, releasePath: string): string {
  output.note(`safefile: ${path} is deployed, and lies at ${releasePath}`);
  return releasePath;
}

function nameOf(command: Command, { recursive }: Flags): string {
  if (command.parent?.parent) return `${command.parent.name()} ${command.name()}`;
  return ["cp", "get"].includes(command.name()) && recursive ? `${command.name()} -r` : command.name();
}

/**
 * Runs the action of a command. If the command needs it, a deployed path in `args` is first replaced by the path of its
 * release. `args` are in commander's order: the operands, the options, the `Command`.
 */
export async function withRelease(
  context: CommandContext,
  args: readonly unknown[],
  action: (args: readonly unknown[]) => Promise<void>,
): Promise<void> {
  await action(await argumentsFor(context, args, false)).catch(async (error: unknown) => {
    // A replica before version 0.5 does not follow the link, and fails the read. In that case, resolve the link here
    // and retry with the release's path. Doing so before the first attempt would cost every read an extra RPC.
    const isRead = READS.includes((args.at(-1) as Command).name());
    const resolved = isRead && hasMetLink(error) ? await argumentsFor(context, args, true) : args;
    if (resolved === args) throw error;
    await action(resolved);
  });
}

async function argumentsFor(context: CommandContext, args: readonly unknown[], isRefusedRead: boolean) {
  const { output } = context;
  const command = args.at(-1) as Command;
  const flags = args.at(-2) as Flags;
  const name = nameOf(command, flags);
  const at = command.registeredArguments.findIndex((each) => ["path", "source"].includes(each.name()));
  const typed = args[at];
  const isAtPoint = [...READS, "restore"].includes(name) && asOfFrom(flags) !== undefined;
  // This is a `restore` without --as-of or the like, for example with --revision. `restore PATH/file` is then
  // redirected to that file in the current release, while `restore PATH` restores the link itself.
  const isOfHistory = name === "restore" && !isAtPoint;
  const takesLink = isOfHistory || OF_LINK.includes(name);
  const asksFirst = isAtPoint || takesLink || OF_RELEASE.includes(name);
  if (typeof typed !== "string" || asksFirst === isRefusedRead) return args;
  const path = volumePath(typed);
  const found = await resolutionOf(context, path, flags);
  if (!found) return args;
  const { linkPath, currentRelease, releasePath, linkWarning, isOfOldReplica } = found;
  if (OF_LINK.includes(name) || !releasePath) {
    const missesReleases = isOfOldReplica || name === "cp -r" || (name === "watch" && !flags.followReleases);
    const isOfLink = OF_LINK.includes(name) && missesReleases;
    const isMissed = isOfLink ? currentRelease > 0n : OF_RELEASE.includes(name) && linkPath === path;
    if (isMissed) output.doubt(linkPath, linkWarning);
    return args;
  }
  if ((name === "stat" || isOfHistory) && linkPath === path) return args;
  if (isOfOldReplica && (isAtPoint || flags.every !== undefined)) {
    const what = isAtPoint ? "find the release of a point" : "schedule its releases";
    const advice = `Nothing was done; upgrade it, or name ${isAtPoint ? "a release in " : ""}${linkPath}.releases.`;
    throw new CliError(`${linkPath} is deployed, and this replica is too old to ${what}. ${advice}`, EXIT.usage);
  }
  if (flags.every !== undefined) return args;
  noteRelease(context, path, releasePath);
  return name === "restore" && isAtPoint ? args : args.with(at, releasePath);
}
