/**
 * A deployed path is the tree that it shows. The service follows no link, so the command asks it about the release instead,
 * and says so.
 */
import { type FileInfo, FileType, isReason, SafefileError } from "@safefile/client";
import type { Command } from "commander";
import { type CommandContext, volumePath } from "../command-context.js";
import { asOfFrom, type PointFlags } from "../commands/point.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { releaseOf } from "./releases.js";
import { switchRelease } from "./switch.js";

/**
 *     read     reads the release. Without a point it looks for one only after a refusal, so other reads cost no more
 *     tree     would succeed with the link alone, so it looks first
 *     restore  brings the release of the point back, and switches to it
 *     literal  outlasts a release, removes for good, or is meant for links, too. It acts on the path as typed, and says where the files are
 */
type Way = "read" | "tree" | "restore" | "literal";

const WAYS: Readonly<Record<string, Way>> = {
  ...{ cat: "read", get: "read", ls: "read", stat: "read" },
  ...{ du: "tree", status: "tree", capture: "tree", export: "tree", "snapshot create": "tree" },
  restore: "restore",
  ...{ retention: "literal", prune: "literal", purge: "literal", watch: "literal", "cp -r": "literal" },
};

interface Flags extends PointFlags {
  readonly every?: number;
  readonly tree?: boolean;
  readonly recursive?: boolean;
  readonly to?: string;
  readonly include?: unknown;
  readonly exclude?: unknown;
  readonly excludeFrom?: unknown;
  readonly dryRun?: boolean;
  readonly watch?: boolean;
  readonly lockId?: string;
}

/** The link at or above a path. */
export interface LinkAbove {
  readonly link: string;
  readonly target: Uint8Array;
  /** What follows the link in the path, with its slash. */
  readonly rest: string;
  /** Undefined for a link that no deploy has made. */
  readonly release: number | undefined;
}

export const inRelease = ({ link, rest }: LinkAbove, release: number): string => `${link}.releases/${release}${rest}`;

/** What the service refuses to tell here, the command itself meets and reports. */
function unlessRefused(error: unknown): undefined {
  if (error instanceof SafefileError && (error.reason !== undefined || error.status === "UNIMPLEMENTED")) return;
  throw error;
}

export const hasMetLink = (error: unknown): boolean =>
  isReason(error, "PATH_INVALID") && (error as SafefileError).metadata.what === "symlink";

export async function linkAbove({ client, signal }: CommandContext, path: string): Promise<LinkAbove | undefined> {
  for (let link = path; link !== ""; link = link.slice(0, Math.max(0, link.lastIndexOf("/")))) {
    const found = await client
      .stat(link, { signal })
      .catch((error: unknown) => (hasMetLink(error) ? "below" : unlessRefused(error)));
    if (found === "below") continue;
    if (found?.type !== FileType.SYMLINK) break;
    return { link, target: found.linkTarget, rest: path.slice(link.length), release: releaseOf(link, found) };
  }
  return undefined;
}

function nameOf(command: Command, { recursive }: Flags): string {
  if (command.parent?.parent) return `${command.parent.name()} ${command.name()}`;
  return command.name() === "cp" && recursive ? "cp -r" : command.name();
}

/** Runs a command with other arguments. */
type Run = (path: string, more?: Partial<Flags>) => Promise<void>;

/** Runs the action of a command, with the release in the place of a deployed path. `args` are as commander gives them. */
export async function throughDeploys(
  context: CommandContext,
  args: readonly unknown[],
  action: (args: readonly unknown[]) => Promise<void>,
): Promise<void> {
  const command = args.at(-1) as Command;
  const flags = args.at(-2) as Flags;
  const name = nameOf(command, flags);
  const way = Object.hasOwn(WAYS, name) ? WAYS[name] : undefined;
  const at = command.registeredArguments.findIndex((each) => ["path", "source"].includes(each.name()));
  const typed = args[at];
  if (!way || typeof typed !== "string") return await action(args);
  const run: Run = (path, more) => action(args.with(at, path).with(-2, { ...flags, ...more }));
  const look = () => linkAbove(context, volumePath(typed));
  if (way === "read" && !asOfFrom(flags))
    return await action(args).catch(async (error: unknown) => {
      const above = hasMetLink(error) ? await look() : undefined;
      if (!above?.release) throw error;
      await run(told(context, above, above.release));
    });
  const above = await look();
  if (!above) return await action(args);
  const { link, target, rest, release } = above;
  if (flags.every !== undefined && release)
    throw new CliError(
      `${link} is a link to a release, and a schedule for it would protect no file. Nothing was changed; give the schedule to ${link}.releases.`,
      EXIT.usage,
    );
  if (way === "literal" && release)
    context.output.doubt(link, `this reaches only the link; the deployed files lie in ${link}.releases`);
  else if (way === "tree" && !release && rest === "")
    context.output.doubt(link, `this reaches only the link, and not ${shownName(target)}, to which it leads`);
  if (way === "literal" || !release || (name === "stat" && rest === "")) return await action(args);
  const then = await releaseThen(context, above, flags);
  if (then && way === "restore") return await restoreDeployed(context, above, then, flags, run);
  if (then && !then.hasFiles) context.output.doubt(link, `the snapshot has only the link to release ${then.release}`);
  await (then?.hasFiles ? run(told(context, above, then.release)) : action(args));
}

function told({ output }: CommandContext, above: LinkAbove, release: number): string {
  const path = inRelease(above, release);
  output.note(`safefile: ${above.link}${above.rest} is deployed, and lies at ${path}`);
  return path;
}

interface Then {
  readonly release: number;
  /** False for a snapshot of the link alone. */
  readonly hasFiles: boolean;
}

/** The release that the link showed at the point of `flags`; undefined if it showed none. */
async function releaseThen(context: CommandContext, above: LinkAbove, flags: PointFlags): Promise<Then | undefined> {
  const { client, signal } = context;
  const { link } = above;
  const asOf = asOfFrom(flags);
  if (!asOf) return { release: above.release as number, hasFiles: true };
  const tree = flags.snapshot && (await client.snapshots.get(flags.snapshot, { signal })).path;
  // A snapshot of a deployed path is one of its release.
  const own = tree?.startsWith(`${link}.releases/`) && Number(tree.slice(link.length + 1).split("/")[1]);
  if (own) return { release: own, hasFiles: true };
  const found: FileInfo | undefined = await client.history.stat(link, asOf, { signal }).catch(unlessRefused);
  const release = releaseOf(link, found);
  return release ? { release, hasFiles: tree !== link } : undefined;
}

async function restoreDeployed(context: CommandContext, above: LinkAbove, then: Then, flags: Flags, run: Run) {
  const { client, output, signal } = context;
  const { link, rest } = above;
  const [release, current] = [then.release, above.release as number];
  const source = inRelease(above, release);
  // With --to or --revision alone, the link itself is meant.
  const isOfLink = rest === "" && !flags.tree && (flags.to !== undefined || !asOfFrom(flags));
  if (!then.hasFiles || isOfLink) {
    const isKept = await client.stat(`${link}.releases/${release}`, { signal }).catch(unlessRefused);
    if (isKept || flags.to !== undefined) return await run(`${link}${rest}`);
    const sentence = `${link} was a link to release ${release}, which is deleted. Nothing was changed; the snapshot has only the link, so give --as-of.`;
    throw new CliError(sentence, EXIT.conflict);
  }
  if (flags.to !== undefined || release === current) return await run(told(context, above, release));
  if (rest !== "") return await run(told(context, above, release), { to: inRelease(above, current) });
  if (flags.include || flags.exclude || flags.excludeFrom)
    throw new CliError(
      `${link} was release ${release} then, and a part of a release must not be served. Nothing was changed; restore all of it, or name a path in ${link}.`,
      EXIT.usage,
    );
  await run(told(context, above, release));
  if (flags.dryRun || !flags.watch)
    return output.doubt(
      link,
      `once ${source} is restored, ${output.proposal`releases ${link} --to ${release}`} serves it`,
    );
  await switchRelease(context, link, { to: release, ...(flags.lockId && { lockId: flags.lockId }) });
  const back = output.proposal`releases ${link} --to ${current}`;
  output.note(`${link} is release ${release} again. ${back} switches back; do that before any undo`);
}
