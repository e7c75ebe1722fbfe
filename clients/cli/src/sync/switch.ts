import { SafefileError, type TreeStep } from "@safefile/client";
import { type CommandContext, filePath } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { isKnown } from "../known-path.js";
import { shellWord } from "../names.js";
import { timeText } from "../shown.js";
import { isOvertaken, Releases } from "./releases.js";
import { explained, type TransferFlags, transfer } from "./transfer.js";

export interface SwitchFlags extends Pick<TransferFlags, "label" | "lockId"> {
  readonly back?: boolean;
  readonly to?: number;
}

/** `releases PATH` */
export async function releases(context: CommandContext, typed: string, flags: SwitchFlags): Promise<void> {
  const path = filePath(typed);
  if (!flags.back && flags.to === undefined) return await list(context, await releasesOf(context, path));
  const { release, previous } = await switchRelease(context, path, flags);
  const line = `${path} is release ${release}${release === previous ? " already" : ""}`;
  await context.output.result({ path, release, previous }, line);
}

async function releasesOf(context: CommandContext, path: string): Promise<Releases> {
  const all = await Releases.read(context, path);
  if (all.trees.size > 0) return all;
  throw new CliError(`${path} has no releases. \`safefile deploy\` makes them.`, EXIT.notFound, {
    details: [`${context.output.proposal`restore ${path} --as-of TIME`} brings any other directory back.`],
  });
}

/** The step that makes a switch to `release` hold only while that is kept; undefined if it was never served. */
async function keepingStep(context: CommandContext, all: Releases, release: number): Promise<TreeStep | undefined> {
  const note = all.trees.has(release) && all.notes.get(release);
  // A deploy deletes a release together with its note.
  if (note) return { action: "check", path: note.path, etag: note.etag };
  const step = all.noteStep(release, undefined);
  // A restore has brought the directory back without its note.
  return all.unmarked.has(release) && (await isKnown(context, step.path)) ? step : undefined;
}

export async function switchRelease(context: CommandContext, path: string, flags: SwitchFlags) {
  const { output } = context;
  const all = await releasesOf(context, path);
  const { current } = all;
  const wanted = flags.to ?? (await (current ? all.previousOf(current) : all.lastServed()));
  const keeping = wanted && (await keepingStep(context, all, wanted));
  if (!wanted || !keeping) {
    const lack = flags.to ? `no release ${flags.to} that was ever served` : "no release before the current one";
    throw new CliError(
      `${path} has ${lack}. Nothing was changed; see ${output.proposal`releases ${path}`}.`,
      EXIT.notFound,
    );
  }
  if (all.found && all.found.linkTarget.length === 0)
    throw new CliError(`${path} is no link. Nothing was changed.`, EXIT.conflict);
  const steps = [all.linkStep(wanted), keeping];
  if (wanted !== current)
    await transfer({ ...context, progress: false }, "", steps, flags).catch((error: unknown) => {
      if (isOvertaken(error))
        throw new CliError(`Another deploy or change of ${path} came first. Nothing was changed.`, EXIT.conflict);
      if (!(error instanceof SafefileError && error.outcome === "UNKNOWN")) throw explained(error, context);
      throw new CliError(
        `The switch may have been made or not. Repeat it with ${output.proposal`releases ${path} --to ${wanted}`}.`,
        EXIT.unknown,
      );
    });
  return { release: wanted, previous: current ?? null };
}

async function list({ output }: CommandContext, all: Releases): Promise<void> {
  for (const release of [...all.trees.keys()].sort((left, right) => right - left)) {
    const switchTime = timeText(all.notes.get(release)?.updateTime);
    const current = release === all.current;
    const { identity = "", labels = {} } = (await all.deployOf(release)) ?? {};
    const columns = [
      `${String(release).padEnd(6)} ${(switchTime ?? "never served").padEnd(24)}`,
      all.pathOf(release),
      current && "current",
      identity && `by ${shellWord(identity)}`,
      ...Object.entries(labels).map(([key, value]) => `${shellWord(key)}=${shellWord(value)}`),
    ];
    await output.item(
      { release, path: all.pathOf(release), switchTime, current, identity, labels },
      columns.filter(Boolean).join("  "),
    );
  }
}
