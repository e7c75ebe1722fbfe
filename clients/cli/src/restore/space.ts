/**
 * Output about the disk space that a restore needs, and about `--make-room`. That option frees space by permanently
 * dropping content that other programs wrote after the point being restored.
 */
import { type RestoreProgress, RestoreState, SafefileError } from "@safefile/client";
import { type CommandContext, count } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { agrees } from "../question.js";
import { sizeText } from "../shown.js";

/** The options that `proposeMakeRoom` copies into the command that it suggests, by their names in commander. */
const REPEATED =
  "snapshot asOf asOfOperation tree include exclude excludeFrom deleteExtra keepTimes allowWriters lockId dryRun";

export async function showDropped({ output }: CommandContext, { dropped }: RestoreProgress, dryRun: boolean) {
  for (const { path, revision, sizeBytes, damaged } of dropped) {
    const what = revision > 0n ? `revision ${revision}` : "the unstored content";
    const facts = `${sizeText(Number(sizeBytes))}, ${damaged ? "damaged" : "no sign of damage"}`;
    await output.item(
      { event: "dropped", path, revision: Number(revision), sizeBytes: Number(sizeBytes), damaged },
      `${dryRun ? "would drop" : "dropped"} ${what} of ${shownName(path)} (${facts})`,
    );
  }
}

export function spaceLines({ room, contentsDropped, bytesDropped }: RestoreProgress, dryRun: boolean): string[] {
  const lines: string[] = [];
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
 * or if there is no terminal to ask on.
 */
export async function confirmDrops(context: CommandContext, planId: string): Promise<void> {
  const { request, progress } = await context.client.getRestore(planId, { signal: context.signal });
  // Reject a plan whose dry run is still running. It could find more data to drop after the user has confirmed.
  if (request?.makeRoom && request.dryRun && progress?.state === RestoreState.RUNNING)
    throw new CliError("The dry run has not listed all that it drops. Nothing was done; wait for its end.");
  if (!progress?.contentsDropped) return;
  if (!context.output.isAttended)
    throw new CliError("This plan drops data for good. Nothing was done; give --yes to apply it.", EXIT.usage);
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
