/**
 * Output about the disk space that a restore needs, and about `--make-room`. That option frees space by permanently
 * dropping content that other programs wrote after the point being restored.
 */
import { type DroppedContent, type RestoreProgress, RestoreState, SafefileError } from "@safefile/client";
import { type CommandContext, count } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { agrees } from "../question.js";
import { sizeText } from "../shown.js";

/** The options that `proposeMakeRoom` copies into the command that it suggests, by their names in commander. */
const REPEATED =
  "snapshot asOf asOfOperation tree include exclude excludeFrom deleteExtra keepTimes allowWriters lockId dryRun";

const workLine = (files: bigint, verb: string): string =>
  `${count(Number(files), "file")} that may be somebody's work ${verb} dropped for good`;

/** Prints what a job drops: first how much may be work, then the damaged contents, and at the end the possible work. */
export class DropReport {
  private hasBegun = false;
  private readonly work: DroppedContent[] = [];

  constructor(
    private readonly output: CommandContext["output"],
    private readonly dryRun: boolean,
  ) {}

  async add({ dropped, filesPossibleWork }: RestoreProgress): Promise<void> {
    const { output, dryRun } = this;
    if (filesPossibleWork !== undefined && !this.hasBegun) {
      this.hasBegun = true;
      if (!output.json) await output.item({}, workLine(filesPossibleWork, dryRun ? "would be" : "will be"));
    }
    for (const each of dropped)
      if (each.damaged || output.json) await this.show(each);
      else this.work.push(each);
  }

  async end(): Promise<void> {
    if (this.work.length > 0) await this.output.item({}, "", "These may be somebody's work:");
    for (const each of this.work) await this.show(each);
  }

  private show({ path, revision, sizeBytes, damaged }: DroppedContent): Promise<void> {
    const what = revision > 0n ? `revision ${revision}` : "the unstored content";
    const facts = `${sizeText(Number(sizeBytes))}, ${damaged ? "damaged" : "no sign of damage"}`;
    return this.output.item(
      { event: "dropped", path, revision: Number(revision), sizeBytes: Number(sizeBytes), damaged },
      `${this.dryRun ? "would drop" : "dropped"} ${what} of ${shownName(path)} (${facts})`,
    );
  }
}

export function spaceLines(progress: RestoreProgress, dryRun: boolean): string[] {
  const { room, contentsDropped, bytesDropped, filesPossibleWork } = progress;
  const lines = dryRun && filesPossibleWork !== undefined ? [workLine(filesPossibleWork, "would be")] : [];
  if (dryRun && room?.fits && room.neededBytes > 0n)
    lines.push(
      `needs ${sizeText(Number(room.neededBytes))} of free space, and finds ${sizeText(Number(room.freeBytes))}`,
    );
  const contents = `${count(Number(contentsDropped), "content")} of other programs`;
  if (contentsDropped > 0n)
    lines.push(`${contents} ${dryRun ? "would be " : ""}dropped for good; ${sizeText(Number(bytesDropped))}`);
  return lines;
}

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
    throw new CliError("This plan drops data for good. Nothing was done; give --yes to apply it.", EXIT.usage);
  await list?.();
  for (const line of spaceLines(progress, true)) context.output.note(line);
  if (!(await agrees(context))) throw new CliError("Nothing was changed.");
}

/** Prints the same command with `--make-room`, if the restore has failed for lack of space and that may help. */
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
  texts.push(`${texts.pop()} --make-room`);
  output.note(
    `${output.proposal(Object.assign(texts, { raw: texts }), ...values)} keeps what fits, and drops the rest`,
  );
}
