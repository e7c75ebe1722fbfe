/**
 * Handles deployed paths. `deploy` stores each release in a directory `PATH.releases/N`, and makes PATH a symbolic link
 * to the current release. When a command is given such a path, this module asks the service to resolve the link. It
 * then prints the release's path, or warns that the command affects only the link and not the files.
 */
import { FileOpsService, isReason, type PathResolution } from "@safefile/client";
import { pointMessage } from "@safefile/client/internal/point";
import type { Command } from "commander";
import { RPC_TABLE, type RpcName } from "#services/access/rpc-table.js";
import type { DeployedUse } from "#services/access/rpcs/row.js";
import { type CommandContext, volumePath } from "./command-context.js";
import { asOfFrom, type PointFlags } from "./commands/point.js";
import { isLastingRefusal } from "./lasting-refusal.js";

/**
 * The RPC that a command sends its path to. The row of that RPC decides what is printed for a deployed path. A command
 * that names none prints only what the service answers.
 */
export type PathUse = RpcName | ((flags: Flags) => PathCall | undefined);

interface PathCall {
  readonly rpc: RpcName;
  /** Set if the command copies a tree. It then stays in one release, and has the paths of that release. */
  readonly isCopy?: boolean | undefined;
}

interface Flags extends PointFlags {
  readonly every?: number;
  readonly recursive?: boolean;
  readonly followReleases?: boolean;
}

export const hasMetLink = (error: unknown): boolean =>
  isReason(error, "PATH_INVALID") && error.metadata.what === "symlink";

/**
 * Resolves the symbolic link at or above `path`. Returns undefined if there is no link. Also returns undefined if the
 * service refuses the request for a lasting reason, which the command's own call will then meet and report.
 */
export async function resolutionOf(
  context: CommandContext,
  path: string,
  flags: PointFlags = {},
): Promise<PathResolution | undefined> {
  const { client, volume, signal } = context;
  if (path === "") return undefined;
  const asOf = asOfFrom(flags);
  const request = { volume, path, resolve: { point: asOf && pointMessage(asOf) } };
  const answer = await client.call(FileOpsService.method.statFile, request, { signal }).catch((error: unknown) => {
    if (!isLastingRefusal(error)) throw error;
  });
  return answer?.resolution?.linkPath ? answer.resolution : undefined;
}

/** Prints the release path that a deployed path resolves to, and returns it. */
export function noteRelease({ output }: CommandContext, path: string, releasePath: string): string {
  output.note(`safefile: ${path} is deployed, and lies at ${releasePath}`);
  return releasePath;
}

/**
 * - `release`: the path is replaced by that in the release, such as `site/a` by `site.releases/3/a`.
 * - `read`: the same for a past state. For live files the service follows the link itself.
 * - `link`: the path stays, with a warning if the call would miss the deployed files.
 */
const TREATMENTS: Readonly<Record<DeployedUse, "release" | "read" | "link" | undefined>> = {
  release: "release",
  follow: "read",
  entry: "read",
  "opt-in": "link",
  releases: "link",
  warn: "link",
  link: "link",
  name: undefined,
  none: undefined,
};

/**
 * Runs the action of a command. If the command needs it, a deployed path in `args` is first replaced by the path of its
 * release. `args` are in commander's order: the operands, the options, the `Command`.
 */
export async function withRelease(
  context: CommandContext,
  args: readonly unknown[],
  use: PathUse | undefined,
  action: (args: readonly unknown[]) => Promise<void>,
): Promise<void> {
  const call = typeof use === "string" ? { rpc: use } : use?.(args.at(-2) as Flags);
  await action(call ? await argumentsFor(context, args, call) : args);
}

async function argumentsFor(context: CommandContext, args: readonly unknown[], call: PathCall) {
  const { output } = context;
  const command = args.at(-1) as Command;
  const flags = args.at(-2) as Flags;
  const { deployed, audit } = RPC_TABLE[call.rpc];
  const treatment = call.isCopy ? "release" : TREATMENTS[deployed];
  const at = command.registeredArguments.findIndex((each) => ["path", "source"].includes(each.name()));
  const typed = args[at];
  const isAtPoint = asOfFrom(flags) !== undefined;
  const isChange = audit === "change";
  const asksFirst = isAtPoint || isChange || treatment !== "read";
  if (!treatment || typeof typed !== "string" || !asksFirst) return args;
  const path = volumePath(typed);
  const found = await resolutionOf(context, path, flags);
  if (!found) return args;
  const { linkPath, currentRelease, releasePath, linkWarning } = found;
  if (treatment === "link" || !releasePath) {
    const missesReleases = deployed === "link" || (deployed === "opt-in" && !flags.followReleases);
    // The service itself warns of a restore that reaches only a link.
    const isOfLink = treatment === "release" && linkPath === path && !(isChange && isAtPoint);
    const isMissed = treatment === "link" ? missesReleases && currentRelease > 0n : isOfLink;
    if (isMissed) output.doubt(linkPath, linkWarning);
    return args;
  }
  if (deployed === "entry" && !call.isCopy && linkPath === path) return args;
  if (flags.every !== undefined) return args;
  noteRelease(context, path, releasePath);
  // A restore to a point also switches the link, so the service must get the deployed path.
  return isChange && isAtPoint ? args : args.with(at, releasePath);
}
