/** Prints what the service says of a deployed path: in which release it lies, or what a command misses there. */
import { FileOpsService, isReason, type PathResolution, SafefileError } from "@safefile/client";
import { releaseOf } from "@safefile/client/internal/paths/release-link";
import { pointMessage } from "@safefile/client/internal/point";
import type { Command } from "commander";
import { type CommandContext, volumePath } from "./command-context.js";
import { asOfFrom, type PointFlags } from "./commands/point.js";
import { CliError } from "./failure.js";

/** These print the paths of the release, so they get its path in place of the typed one. */
const OF_RELEASE = ["du", "status", "capture", "export", "snapshot create", "get -r"];
/** These do the same when they have a point. */
const READS = ["cat", "get", "ls", "stat"];
/** These keep the typed path. A replica before version 0.5 applies them to the link alone. */
const OF_LINK = ["retention", "prune", "purge", "watch", "cp -r"];

interface Flags extends PointFlags {
  readonly every?: number;
  readonly recursive?: boolean;
}

class OldReplicaError extends CliError {
  constructor(
    readonly link: string,
    release: number,
  ) {
    const advice = `Nothing was done; upgrade it, or name ${link}.releases/${release}.`;
    super(`${link} is deployed, and this replica is too old to resolve it. ${advice}`);
  }
}

export const hasMetLink = (error: unknown): boolean =>
  isReason(error, "PATH_INVALID") && error.metadata.what === "symlink";

/** Undefined without a link, and after a refusal, which the command's own call meets and reports. */
export async function resolutionOf(
  context: CommandContext,
  path: string,
  flags: PointFlags = {},
): Promise<PathResolution | undefined> {
  const { client, volume, signal } = context;
  if (path === "") return undefined;
  const asOf = asOfFrom(flags);
  const request = { volume, path, resolve: { point: asOf && pointMessage(asOf) } };
  const answer = await client
    .call(FileOpsService.method.statFile, request, { signal })
    .catch(async (error: unknown) => {
      // An older replica refuses a path below a link. The call for the link itself then throws.
      if (hasMetLink(error)) await resolutionOf(context, path.slice(0, Math.max(0, path.lastIndexOf("/"))));
      if (error instanceof SafefileError && (error.reason !== undefined || error.status === "UNIMPLEMENTED"))
        return undefined;
      throw error;
    });
  // Only a replica before version 0.5 answers with the file. It would act on the link alone.
  const release = releaseOf(path, answer?.file?.linkTarget);
  if (release) throw new OldReplicaError(path, release);
  return answer?.resolution?.linkPath ? answer.resolution : undefined;
}

function nameOf(command: Command, { recursive }: Flags): string {
  if (command.parent?.parent) return `${command.parent.name()} ${command.name()}`;
  return ["cp", "get"].includes(command.name()) && recursive ? `${command.name()} -r` : command.name();
}

/** The arguments for the action of a command. `args` are as commander gives them. */
export async function withRelease(context: CommandContext, args: readonly unknown[]): Promise<readonly unknown[]> {
  const { output } = context;
  const command = args.at(-1) as Command;
  const flags = args.at(-2) as Flags;
  const name = nameOf(command, flags);
  const at = command.registeredArguments.findIndex((each) => ["path", "source"].includes(each.name()));
  const typed = args[at];
  const isAtPoint = [...READS, "restore"].includes(name) && asOfFrom(flags) !== undefined;
  // A revision or a deleted file belongs to the current release. For the deployed path itself, the link is meant.
  const isOfHistory = name === "restore" && !isAtPoint;
  const takesLink = isOfHistory || OF_LINK.includes(name);
  if (typeof typed !== "string" || !(isAtPoint || takesLink || OF_RELEASE.includes(name))) return args;
  const path = volumePath(typed);
  const found = await resolutionOf(context, path, flags).catch((error: unknown) => {
    if (!(error instanceof OldReplicaError && takesLink)) throw error;
    output.doubt(error.link, `this reaches only the link; the deployed files lie in ${error.link}.releases`);
  });
  if (!found) return args;
  const { linkPath, currentRelease, releasePath, linkWarning } = found;
  if (OF_LINK.includes(name) || !releasePath) {
    const isChange = Object.keys(flags).some((flag) => flag.startsWith("keep") || flag === "remove");
    const isOfLink = name === "cp -r" || (name === "retention" && !isChange);
    const isMissed = isOfLink ? currentRelease > 0n : OF_RELEASE.includes(name) && linkPath === path;
    if (isMissed) output.doubt(linkPath, linkWarning);
    return args;
  }
  if (flags.every !== undefined || ((name === "stat" || isOfHistory) && linkPath === path)) return args;
  output.note(`safefile: ${path} is deployed, and lies at ${releasePath}`);
  return name === "restore" && isAtPoint ? args : args.with(at, releasePath);
}
