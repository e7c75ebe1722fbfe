/**
 * Maps the paths on the command line to volume paths. Paths are relative to the volume's root. Users also type host
 * paths, so an absolute path inside the mounted volume is converted. A relative path is not resolved against the
 * working directory, because scripts rely on it starting at the root. A path that may mean something else is refused,
 * with a spelling for each meaning.
 */
import { posix } from "node:path";
import { SafefileError } from "@safefile/client";
import type { Command, OptionValues } from "commander";
import { unspelled } from "#services/model/paths/spelling.js";
import { type CommandContext, volumePath } from "./command-context.js";
import { CliError, EXIT, failureOf } from "./failure.js";
import { type HostLocation, hostEntry, locationsOf, ServedVolume } from "./host-volume.js";
import { shellWord, shownName } from "./names.js";

/** The names of the arguments that are paths of the volume. */
export const PATH_NAMES: ReadonlySet<string> = new Set(["path", "paths", "source", "target"]);

const always = (): boolean => true;

/** The commands that modify a path or plan to, each with a predicate for the options under which it does. */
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
      ...["import", "restore", "rollback", "undo", "prune", "purge", "unpin", "unschedule", "tx"],
    ].map((name) => [name, always]),
  ),
  releases: ({ back, to }) => back || to,
  retention: (flags) => Object.keys(flags).length > 0,
};

/**
 * The commands that store a tree in the history: `capture` and `snapshot create`. Like those in CHANGES, they refuse a
 * path that looks like a host path outside the volume. Otherwise a user who types `capture /home` might believe that the
 * host's /home is protected.
 */
const STORES = ["capture", "create"];

const FROM_ROOT = "Paths count from the root of the volume";
/** A path with this prefix counts from the root of the volume, whatever the host has. */
const EXACT = "/./";

/**
 * Returns the converted volume path `path` as an argument. A trailing slash of `typed` is kept, because it means "into
 * this directory". The root becomes "/".
 */
const inVolume = (path: string, typed: string): string => (path === "" || typed.endsWith("/") ? `${path}/` : path);

/** The paths of one command line. */
export class TypedPaths {
  /** A hint to append to a "not found" error. */
  private hint: string | undefined;

  constructor(
    private readonly context: CommandContext,
    private readonly command: Command,
    /** `$PWD`, the fallback if the working directory has been deleted. */
    private readonly shellDirectory: string | undefined,
    private readonly volume = new ServedVolume(context),
  ) {}

  /**
   * Converts the host paths in `args` to volume paths, then runs `action`. `args` are in commander's order: the
   * operands, the options, the `Command`.
   */
  async run(args: readonly unknown[], action: (args: readonly unknown[]) => Promise<void>): Promise<void> {
    const { command } = this;
    const given = [...args];
    this.context.output.changedPath = (path) => (this.isBelowRoot() ? fromRoot(path) : path);
    for (const [at, argument] of command.registeredArguments.entries()) {
      if (!this.isPath(argument.name())) continue;
      const meant: string[] = [];
      for (const typed of [given[at] ?? []].flat() as string[]) meant.push(await this.meantBy(typed));
      given[at] = argument.variadic ? meant : meant[0];
      command.args.splice(at, meant.length, ...meant);
    }
    // Without a path, these commands act on the whole volume, but a user in a subdirectory may expect them to act only
    // there. Check "." as if it had been typed, which is refused in that case.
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

  /** The path in the volume that `typed` means. Throws if it may mean something else. */
  async meantBy(typed: string): Promise<string> {
    const isOfHost = /^(\/|\.\.(\/|$))/.test(typed);
    const directory = typed.startsWith("/") ? "/" : this.workingDirectory();
    if (directory === undefined || typed === "/" || typed.startsWith(EXACT)) return typed;
    const locations = locationsOf(posix.resolve(directory, unspelled(typed)));
    const [location] = locations;
    if (location && isOfHost) return await hostPathMeant(this.context, this.volume, typed, locations);
    if (this.changes || STORES.includes(this.command.name())) await this.refuseHostPath(typed);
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
    return Object.hasOwn(CHANGES, name) && Boolean(CHANGES[name]!(this.command.opts()));
  }

  private workingDirectory(): string | undefined {
    try {
      return process.cwd();
    } catch {
      return this.shellDirectory?.startsWith("/") ? this.shellDirectory : undefined;
    }
  }

  /** Whether the working directory lies inside a volume, and is not its root. */
  private isBelowRoot(): boolean {
    const directory = this.workingDirectory();
    return directory !== undefined && Boolean(locationsOf(directory)[0]?.path);
  }

  /** A change is refused whatever the two places hold, because a script must not work on one day and destroy the next. */
  private async checkRelative(typed: string, directory: string, locations: readonly HostLocation[]): Promise<void> {
    const [first = ""] = typed.split("/");
    if (!(this.changes && this.isBelowRoot()) && !hostEntry(directory, first)) {
      this.hint ??= `${FROM_ROOT}. For ${shownName(typed)} as seen from here, write ${spellingOf(locations[0]!.path, typed)}`;
      return;
    }
    const served = await this.volume.among(locations);
    if (served === undefined) return;
    const { root, path: here } = served === "unknown" ? locations[0]! : served;
    const path = volumePath(typed);
    const what = path === "" ? "the whole volume" : shownName(posix.join(root, path));
    throw refusal(
      `${shownName(typed)} means ${what}, not ${shownName(posix.resolve(directory, typed))}`,
      `${FROM_ROOT}: write ${spellingOf(here, typed)} for the latter, or ${spellingOf(path, typed)} for the former.`,
    );
  }

  /**
   * Refuses a path that looks like one of the host, but lies in no volume. An absolute path is the volume's all the same
   * if nothing is there on the host, and the volume has its first name or once had the path.
   */
  private async refuseHostPath(typed: string): Promise<void> {
    if (!looksLikeHostPath(typed)) return;
    const path = volumePath(typed);
    const [first = ""] = path.split("/");
    const isFree = typed.startsWith("/") && !hostEntry(unspelled(typed));
    if (isFree && ((await this.volume.has(first)) || (await this.volume.hasOrHad(path)))) return;
    throw refusal(
      `${shownName(typed)} looks like a path of this host, but lies outside the volume`,
      `For that path in the volume, write ${spellingOf(path, typed)}. For the host's ${shownName(typed)}, use \`safefile get\` or \`safefile put\`.`,
    );
  }

  private withHint(error: unknown): unknown {
    if (this.hint === undefined || !(error instanceof SafefileError || error instanceof CliError)) return error;
    const failure = failureOf(error, this.context.address);
    if (failure.exitCode !== EXIT.notFound) return error;
    const details = [...(failure.details ?? []), this.hint];
    return new CliError(failure.message, failure.exitCode, { cause: error, failure: { ...failure, details } });
  }
}

function looksLikeHostPath(typed: string): boolean {
  const [, first] = /^\/+([^/.][^/]*)/.exec(typed) ?? [];
  // `~/` counts as a host path, too, because a shell does not expand the tilde in `--to=~/old`.
  return first ? hostEntry("/", first) !== undefined : /^(~\/|[a-z]:\\|file:\/)/i.test(typed);
}

/** Writes a path of the volume so that it has one meaning in any directory. */
function fromRoot(path: string): string {
  if (path.startsWith("/")) return path;
  return looksLikeHostPath(`/${path}`) ? EXACT + path : `/${path}`;
}

/** `fromRoot` as a shell word that ends as `typed` does. */
const spellingOf = (path: string, typed: string): string =>
  shellWord(fromRoot(path !== "" && /(^|\/)\.?$/.test(typed) ? `${path}/` : path));

const refusal = (sentence: string, advice: string): CliError =>
  new CliError(`${sentence}. Nothing was changed.`, EXIT.usage, { details: [advice] });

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
  // volume path `a` or `data/a`. So it is refused.
  //
  // That depends only on whether `data` exists or has existed, not on which of the two files exists. Otherwise
  // running `rm /data/a` twice would delete both files. `data` is looked up on the host as well as through the replica,
  // because the replica hides it from a caller without read permission.
  const hasOwn = async () => (isServed && hostEntry(root, entrance)) || (await volume.hasOrHad(volumePath(entrance)));
  if (typed.startsWith("/") && entrance !== "/" && (await hasOwn())) {
    if (!isServed) return typed;
    throw refusal(
      `${shownName(typed)} has two meanings, because the volume has its own ${shownName(volumePath(entrance))}`,
      `Write ${spellingOf(path, typed)} for the host's ${shownName(typed)}, or ${spellingOf(volumePath(typed), typed)} for that path in the volume.`,
    );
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
