/**
 * Output about the disk space that a restore needs, and about `--make-room`. That option frees space by dropping
 * content that other programs wrote after the point being restored.
 */
import { type DroppedContent, type RestoreProgress, RestoreState, SafefileError } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, count } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { agrees } from "../question.js";

/** The options that `proposeMakeRoom` copies into the command that it suggests, by their names in commander. */
const REPEATED =
  "snapshot asOf asOfOperation tree include exclude excludeFrom deleteExtra rescue keepTimes allowWriters lockId dryRun";

const WARNING = [
  "All dropped contents are gone for good, unless they were saved first, as by --save-to.",
  "Their order is a guess: any of them may be somebody's work.",
];

export const contentName = ({ path, revision }: DroppedContent): string =>
  `${revision > 0n ? `revision ${revision}` : "the unstored content"} of ${shownName(path)}`;

/** Prints what a job drops: a warning, then the contents that look damaged, and at the end the others. */
export class DropReport {
  private hasBegun = false;
  private readonly others: DroppedContent[] = [];

  constructor(
    private readonly output: CommandContext["output"],
    private readonly dryRun: boolean,
    /** The command saves the contents, and names each one then. */
    private readonly savesDrops: boolean,
  ) {}

  async add({ dropped }: RestoreProgress): Promise<void> {
    const { output } = this;
    if (dropped.length === 0 || (this.savesDrops && (this.dryRun || !output.json))) return;
    if (!this.hasBegun && !output.json) await output.item({}, ...WARNING);
    this.hasBegun = true;
    for (const each of dropped)
      if (each.damaged || output.json) await this.show(each);
      else this.others.push(each);
  }

  async end(): Promise<void> {
    if (this.others.length > 0) await this.output.item({}, "", "These are the most likely to be somebody's work:");
    for (const each of this.others) await this.show(each);
  }

  private show(content: DroppedContent): Promise<void> {
    const { path, revision, sizeBytes, damaged } = content;
    return this.output.item(
      { event: "dropped", path, revision: Number(revision), sizeBytes: Number(sizeBytes), damaged },
      `${this.dryRun ? "would drop" : "dropped"} ${contentName(content)} (${sizeText(Number(sizeBytes))}${damaged ? ", looks damaged" : ""})`,
    );
  }
}

/** `mayBeSaved` is for a job that another command has started. The service does not know what that command has saved. */
export function spaceLines(progress: RestoreProgress, dryRun: boolean, saveTo?: string, mayBeSaved = false): string[] {
  const { room, contentsDropped, bytesDropped } = progress;
  const lines: string[] = [];
  if (dryRun && room?.fits && room.neededBytes > 0n)
    lines.push(
      `needs ${sizeText(Number(room.neededBytes))} of free space, and finds ${sizeText(Number(room.freeBytes))}`,
    );
  const contents = `${count(Number(contentsDropped), "content")} of other programs`;
  const dropped = mayBeSaved
    ? "dropped from the volume (if --save-to was given, its directory has the copies)"
    : "dropped for good";
  const fate = saveTo === undefined ? dropped : `moved to ${shownName(saveTo)}`;
  if (contentsDropped > 0n)
    lines.push(`${contents} ${dryRun ? "would be " : ""}${fate}; ${sizeText(Number(bytesDropped))}`);
  return lines;
}

/** The command that applies a dry run and loses nothing, with the space that it needs. */
export const savingLine = (
  { output }: CommandContext,
  planId: string,
  { bytesDropped }: RestoreProgress,
  saveTo = "DIRECTORY",
): string =>
  `${output.proposal`apply-plan ${planId} --save-to ${saveTo}`} saves them first, and needs up to ${sizeText(Number(bytesDropped))} on another disk`;

/**
 * Asks the user to confirm if applying the dry run `planId` would permanently drop data. Throws if the user declines,
 * or if there is no terminal to ask on. `list` prints the drops, if the user has not just seen them.
 */
export async function confirmDrops(
  context: CommandContext,
  planId: string,
  list?: () => Promise<unknown>,
): Promise<void> {
  const { request, progress } = await context.client.getRestore(planId, { signal: context.signal });
  // Reject a plan whose dry run is still running. It could find more data to drop after the user has confirmed.
  if (request?.makeRoom && request.dryRun && progress?.state === RestoreState.RUNNING)
    throw new CliError("The dry run has not listed all that it drops. Nothing was done; wait for its end.");
  if (!progress?.contentsDropped) return;
  if (!context.output.isAttended)
    throw new CliError(
      `This plan drops data for good. Nothing was done; give --save-to DIRECTORY to save its ${sizeText(Number(progress.bytesDropped))} first, or give --yes to drop them.`,
      EXIT.usage,
    );
  await list?.();
  for (const line of [...spaceLines(progress, true), ...WARNING, savingLine(context, planId, progress)])
    context.output.note(line);
  if (!(await agrees(context))) throw new CliError("Nothing was changed.");
}

/** Prints the same command with the ways to make room, if the restore has failed for lack of space and that may help. */
export async function proposeMakeRoom(
  { client, output, signal }: CommandContext,
  path: string,
  flags: { readonly makeRoom?: boolean; readonly to?: string; readonly overwrite?: string | undefined },
  restoreId: string | undefined,
  failure: unknown,
): Promise<void> {
  if (flags.makeRoom || flags.to !== undefined) return;
  const hasEnded = restoreId !== undefined && failure instanceof CliError;
  const job = hasEnded ? await client.getRestore(restoreId, { signal }).catch(() => undefined) : undefined;
  const error = job?.error ? SafefileError.fromStatus(job.error) : failure;
  const isRefused = error instanceof SafefileError && error.metadata.remedy === "make_room";
  const room = job?.progress?.room;
  if (!isRefused && !(room && room.neededBytes > room.freeBytes)) return;
  const texts = ["restore ", ""];
  const values = [path];
  for (const name of [...REPEATED.split(" "), ...(flags.overwrite === "always" ? [] : ["overwrite"])])
    for (const value of [Reflect.get(flags, name) || []].flat() as unknown[]) {
      const option = `${texts.pop()} --${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
      texts.push(...(value === true ? [option] : [`${option} `, ""]));
      if (value !== true) values.push(value instanceof Date ? value.toISOString() : String(value));
    }
  const commandWith = (options: string) => {
    const all = [...texts.slice(0, -1), `${texts.at(-1)} ${options}`];
    return output.proposal(Object.assign(all, { raw: all }), ...values);
  };
  output.note(`${commandWith("--make-room --save-to DIRECTORY")} keeps what fits, and moves the rest to another disk`);
  output.note(`${commandWith("--make-room")} drops the rest for good`);
}
