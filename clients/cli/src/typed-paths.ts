/**
 * Maps the paths on the command line to volume paths. Paths are relative to the volume's root. Users also type host
 * paths, so an absolute path inside the mounted volume is converted. A relative path is not resolved against the
 * working directory, because scripts rely on it starting at the root. If the user may have meant the working directory,
 * the command asks or warns.
 */
import { posix } from "node:path";
import { SafefileError } from "@safefile/client";
import type { Command, OptionValues } from "commander";
import { unspelled } from "#services/model/paths/spelling.js";
import { type CommandContext, volumePath } from "./command-context.js";
import { CliError, EXIT, failureOf } from "./failure.js";
import { type HostLocation, hostEntry, locationsOf, ServedVolume } from "./host-volume.js";
import { shellWord, shownName } from "./names.js";
import { agrees } from "./question.js";

/** The names of the arguments that are paths of the volume. */
export const PATH_NAMES: ReadonlySet<string> = new Set(["path", "paths", "source", "target"]);

const always = (): boolean => true;

/** The commands that modify a path, each with a predicate for the options under which it does. */
const CHANGES: Readonly<Record<string, (flags: OptionValues) => boolean>> = {
  ...Object.fromEntries(
    [
      ...[
        "put",
        "edit",
        "append",
        "patch",
        "chmod",
        "attr",
        "mkdir",
        "ln",
        "rm",
        "mv",
        "cp",
        "adopt",
        "sync",
        "deploy",
      ],
      ...["import", "restore", "rollback", "undo", "prune", "purge", "unpin", "unschedule"],
    ].map((name) => [name, always]),
  ),
  releases: ({ back, to }) => back || to,
  retention: (flags) => Object.keys(flags).length > 0,
};

/**
 * The commands that store a tree in the history: `capture` and `snapshot create`. Like those in CHANGES, they warn if a
 * path looks like a host path outside the volume. Otherwise a user who types `capture /home` might believe that the
 * host's /home is protected.
 */
const STORES = ["capture", "create"];

const FROM_ROOT = "Paths count from the root of the volume";

/**
 * Returns the converted volume path `path` as an argument. A trailing slash of `typed` is kept, because it means "into
 * this directory". The root becomes "/".
 */
const inVolume = (path: string, typed: string): string => (path === "" || typed.endsWith("/") ? `${path}/` : path);

/** The paths of one command line. */
export class TypedPaths {
  /** A hint to append to a "not found" error. */
  private hint: string | undefined;
  /** Whether the command has asked or warned about a relative path already. Once is enough. */
  private hasSaid = false;
  private readonly volume: ServedVolume;

  constructor(
    private readonly context: CommandContext,
    private readonly command: Command,
    /** `$PWD`, the fallback if the working directory has been deleted. */
    private readonly shellDirectory: string | undefined,
  ) {
    this.volume = new ServedVolume(context);
  }

  /**
   * Converts the host paths in `args` to volume paths, then runs `action`. `args` are in commander's order: the
   * operands, the options, the `Command`.
   */
  async run(args: readonly unknown[], action: (args: readonly unknown[]) => Promise<void>): Promise<void> {
    const { command } = this;
    const given = [...args];
    for (const [at, argument] of command.registeredArguments.entries()) {
      if (!this.isPath(argument.name())) continue;
      const meant: string[] = [];
      for (const typed of [given[at] ?? []].flat() as string[]) meant.push(await this.meantBy(typed));
      given[at] = argument.variadic ? meant : meant[0];
      command.args.splice(at, meant.length, ...meant);
    }
    // Without a path, these commands act on the whole volume, but a user in a subdirectory may expect them to act only
    // there. Check "." as if it had been typed, which asks for confirmation in that case.
    if (["prune", "unschedule"].includes(command.name()) && !given[0] && this.context.output.isAttended)
      await this.meantBy(".");
    for (const option of command.options.filter(({ flags }) => flags.endsWith("<path>"))) {
      const typed: string | undefined = command.getOptionValue(option.attributeName());
      if (typed !== undefined) command.setOptionValue(option.attributeName(), await this.meantBy(typed));
    }
    await action(given.with(-2, command.opts())).catch((error: unknown) => {
      throw this.withHint(error);
    });
  }

  private isPath(name: string): boolean {
    const { command } = this;
    if (command.name() === "put" && command.opts().run !== undefined) return name === "local";
    // The target of `ln` is stored literally, so it is not converted.
    return PATH_NAMES.has(name) && !(command.name() === "ln" && name === "target");
  }

  private async meantBy(typed: string): Promise<string> {
    const isOfHost = /^(\/|\.\.(\/|$))/.test(typed);
    const directory = typed.startsWith("/") ? "/" : this.workingDirectory();
    if (directory === undefined || typed === "/") return typed;
    const locations = locationsOf(posix.resolve(directory, unspelled(typed)));
    const [location] = locations;
    if (location && isOfHost) return await hostPathMeant(this.context, this.volume, typed, locations);
    if (Object.hasOwn(CHANGES, this.command.name()) || STORES.includes(this.command.name()))
      warnOfHostPath(this.context, typed);
    if (isOfHost) this.hint ??= `${FROM_ROOT}, and on this host ${shownName(typed)} lies in no volume.`;
    if (!location || location.root === directory || typed.split("/").includes("..")) return typed;
    if (await this.leadsOnlyInto(location, typed, directory)) return inVolume(location.path, typed);
    await this.checkRelative(typed, directory, locations);
    return typed;
  }

  /**
   * Whether a relative path makes sense only as a path from the working directory. For example, the volume is
   * /mnt/data, and the user types `data/a` in /mnt. That could mean the volume path `a` or `data/a`. The result is true
   * if the volume has or had `a`, and has never had a top-level entry `data`.
   */
  private async leadsOnlyInto(location: HostLocation, typed: string, directory: string): Promise<boolean> {
    const { volume } = this;
    if (`${directory}/`.startsWith(`${location.entrance}/`) || (location.path === "" && this.changes)) return false;
    const [first = ""] = volumePath(typed).split("/");
    if ((await volume.among([location])) !== location || (await volume.hasOrHad(first))) return false;
    return location.path === "" || (await volume.hasOrHad(location.path));
  }

  private get changes(): boolean {
    const name = this.command.name();
    const flags = this.command.opts();
    return !flags.dryRun && Object.hasOwn(CHANGES, name) && Boolean(CHANGES[name]!(flags));
  }

  private workingDirectory(): string | undefined {
    try {
      return process.cwd();
    } catch {
      return this.shellDirectory?.startsWith("/") ? this.shellDirectory : undefined;
    }
  }

  private async checkRelative(typed: string, directory: string, locations: readonly HostLocation[]): Promise<void> {
    const { context, command, changes } = this;
    const { output } = context;
    const path = volumePath(typed);
    const { root, path: here } = locations[0]!;
    const other = shellWord(here || "/");
    const hint = `${FROM_ROOT}. For ${shownName(typed)} as seen from here, write ${other}`;
    const [first = ""] = typed.split("/");
    const isAsked = changes && output.isAttended;
    const mayMeanHere = hostEntry(directory, first) || (isAsked && !hostEntry(root, first));
    if (!mayMeanHere) {
      this.hint ??= hint;
      return;
    }
    const served = await this.volume.among(locations);
    if (this.hasSaid && path !== "") return;
    if (served !== "unknown" && served !== locations[0]) return;
    this.hasSaid = true;
    const what = path === "" ? "the whole volume" : shownName(posix.join(root, path));
    const meaning = `means ${what}, not ${shownName(posix.resolve(directory, typed))}`;
    const advice = `${FROM_ROOT}: write ${other} for the latter, or ${shellWord(`/${path}`)} for the former.`;
    // If nobody is asked, the ambiguity normally causes only a warning. But a change of "." fails, because it would
    // affect the whole volume instead of the working directory. The commands in `isInto` only warn even then: as in
    // `mv a ./`, they just put one entry into that directory.
    const isInto =
      ["mv", "cp", "ln"].includes(command.name()) || (command.name() === "put" && !command.opts().recursive);
    if (!isAsked && !(changes && path === "" && !isInto)) return output.doubt(path, `this ${meaning}. ${advice}`);
    const sentence = `${shownName(typed)} ${meaning}`;
    if (isAsked && (await agrees(context, `${sentence}. Type yes to go on with ${what}:`))) return;
    throw new CliError(`${sentence}. Nothing was changed.`, EXIT.usage, { details: [advice] });
  }

  private withHint(error: unknown): unknown {
    if (this.hint === undefined || !(error instanceof SafefileError || error instanceof CliError)) return error;
    const failure = failureOf(error, this.context.address);
    if (failure.exitCode !== EXIT.notFound) return error;
    const details = [...(failure.details ?? []), this.hint];
    return new CliError(failure.message, failure.exitCode, { cause: error, failure: { ...failure, details } });
  }
}

/**
 * Converts `typed` to a volume path if it is an absolute host path inside the volume. Otherwise returns it unchanged.
 */
export async function absoluteMeant(context: CommandContext, volume: ServedVolume, typed: string): Promise<string> {
  const locations = typed.startsWith("/") ? locationsOf(posix.resolve(unspelled(typed))) : [];
  if (locations.length === 0) warnOfHostPath(context, typed);
  return locations.length > 0 ? await hostPathMeant(context, volume, typed, locations) : typed;
}

/**
 * Warns about a path that looks like a host path outside any volume. It is still resolved from the volume's root,
 * because scripts rely on that.
 */
function warnOfHostPath({ output }: CommandContext, typed: string): void {
  const [, first] = /^\/+([^/.][^/]*)/.exec(typed) ?? [];
  // `~/` counts as a host path, too, because a shell does not expand the tilde in `--to=~/old`.
  if (!(first ? hostEntry("/", first) : /^(~\/|[a-z]:\\|file:\/)/i.test(typed))) return;
  const advice = `${FROM_ROOT}${first ? "; without the first slash there is no warning" : ""}`;
  const note = `this is a path in the volume, not the host's ${shownName(typed)}. ${advice}. \`safefile get\` writes to the host.`;
  output.doubt(typed.replace(/^\/+/, ""), note);
}

async function hostPathMeant(
  context: CommandContext,
  volume: ServedVolume,
  typed: string,
  locations: readonly HostLocation[],
) {
  const served = await volume.among(locations);
  const isServed = typeof served === "object";
  const { root, entrance, path } = isServed ? served : locations[0]!;
  // Suppose that the volume is mounted at /data and has a top-level directory `data`. Then /data/a could mean the
  // volume path `a` or `data/a`. It is read as `data/a`.
  //
  // The choice depends only on whether `data` exists or has existed, not on which of the two files exists. Otherwise
  // running `rm /data/a` twice would delete both files. `data` is looked up on the host as well as through the replica,
  // because the replica hides it from a caller without read permission.
  const hasOwn = async () => (isServed && hostEntry(root, entrance)) || (await volume.hasOrHad(volumePath(entrance)));
  if (typed.startsWith("/") && entrance !== "/" && (await hasOwn())) {
    const other = `For the host's ${shownName(typed)}, write ${shellWord(path || "/")}`;
    const note = `the volume has its own ${shownName(volumePath(entrance))}, so the path counts from its root. ${other}`;
    if (isServed) context.output.doubt(volumePath(typed), note);
    return typed;
  }
  if (isServed) return inVolume(path, typed);
  const why =
    served === "unknown"
      ? "and the replica cannot tell whether it serves that one"
      : `which does not seem to be the one that ${context.address} serves`;
  throw new CliError(
    `${shownName(typed)} lies in the volume ${shownName(root)}, ${why}. Nothing was done.`,
    EXIT.usage,
    {
      details: [`Check --address. If it is that volume, name the path from its root: ${shellWord(path || "/")}`],
    },
  );
}
