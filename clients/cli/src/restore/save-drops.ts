/** `--save-to`: copies what a dry run would drop to a local directory (docs/internals/restore-space.md). */
import path from "node:path";
import { type Download, type DroppedContent, SafefileError } from "@safefile/client";
import { eachParallel } from "@safefile/client/internal/sync/pool";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, count } from "../command-context.js";
import { CliError, EXIT, failureOf } from "../failure.js";
import { locationsOf, ServedVolume } from "../host-volume.js";
import { shownName } from "../names.js";
import { Progress } from "../progress.js";
import { memoryUnder } from "./in-memory.js";
import { SaveDirectory } from "./save-directory.js";
import { contentName } from "./space.js";

/** Small files spend their time waiting for a flush, so several are copied at once. */
const PARALLEL = 8;
/** The limit of `unsaved_paths`. */
const UNSAVED_MAX = 1_000;
/** How a read ends if its file has been removed, replaced or cut short. */
const CHANGED = ["NOT_FOUND", "INVALID_ARGUMENT", "FAILED_PRECONDITION", "ABORTED", "DATA_LOSS"];

class ChangedError extends Error {}

const bytesOf = (drops: readonly DroppedContent[]): number =>
  drops.reduce((sum, { sizeBytes }) => sum + Number(sizeBytes), 0);

/**
 * Refuses a directory in the volume, where the copies would take the space that is short, and the restore may delete
 * them. Also refuses one in memory, where a flush does nothing.
 */
export async function checkSaveTo(
  context: CommandContext,
  { saveTo, requestId }: { readonly saveTo?: string; readonly requestId?: string },
): Promise<void> {
  if (saveTo === undefined) return;
  // A second run finds other contents to save, so it never sends the same request.
  if (requestId !== undefined)
    throw new CliError("--save-to takes no --request-id. Nothing was done; repeat the command without it.", EXIT.usage);
  if (saveTo === "") throw new CliError("--save-to needs a directory. Nothing was done.", EXIT.usage);
  const locations = locationsOf(path.resolve(saveTo));
  if (locations.length > 0 && (await new ServedVolume(context).among(locations)))
    throw new CliError(
      `${shownName(saveTo)} lies in the volume. Nothing was done; give --save-to a directory on another disk.`,
      EXIT.usage,
    );
  const memory = await memoryUnder(saveTo);
  if (memory)
    throw new CliError(
      `${shownName(saveTo)} lies in memory (${memory}), so a reboot would lose the only copies. Nothing was done; give --save-to a directory on another disk.`,
      EXIT.usage,
    );
}

/**
 * Saves all that the dry run `planId` would drop. Returns the paths of the live files that are no longer as it has
 * listed them. They are not saved, so the job must not drop them.
 */
export async function saveDrops(context: CommandContext, planId: string, saveTo: string): Promise<string[]> {
  const drops = await dropsOf(context, planId);
  if (drops.length === 0) return [];
  try {
    const directory = new SaveDirectory(path.resolve(saveTo), context.signal);
    const neededBytes = bytesOf(drops.filter((each) => directory.namesFor(each).alike.length === 0));
    const freeBytes = await directory.freeBytes();
    // Sizes include holes, and the target may compress. So only the attempt shows whether the copies fit.
    if (neededBytes > freeBytes)
      context.output.note(
        `safefile: Saving needs up to ${sizeText(neededBytes)} in ${shownName(saveTo)}, which has ${sizeText(freeBytes)} free. Sparse files need less, so the command tries it.`,
      );
    context.output.note(
      `saving ${count(drops.length, "content")} to ${shownName(saveTo)}; ${sizeText(bytesOf(drops))}`,
    );
    const unsaved = await copy(context, drops, directory);
    await directory.flush();
    return unsaved;
  } catch (error) {
    const failure = failureOf(error, context.address);
    const next = `Nothing was restored or dropped. The same command goes on with the copies that ${shownName(saveTo)} has.`;
    const details = [...(failure.details ?? []), next];
    throw new CliError(failure.message, failure.exitCode, { cause: error, failure: { ...failure, details } });
  }
}

async function dropsOf({ client, signal }: CommandContext, planId: string): Promise<DroppedContent[]> {
  const drops: DroppedContent[] = [];
  let planned = 0;
  for await (const { event } of client.watchRestore(planId, { notableOnly: true, signal })) {
    if (event.case !== "progress") continue;
    drops.push(...event.value.dropped);
    planned = Number(event.value.contentsDropped);
  }
  if (drops.length !== planned)
    throw new CliError(
      `The plan drops ${count(planned - drops.length, "content")} that you may not read, and so cannot save. Nothing was changed; get the right to read them, or restore a smaller tree.`,
    );
  return drops;
}

async function copy(context: CommandContext, drops: readonly DroppedContent[], directory: SaveDirectory) {
  const { output } = context;
  const unsaved: string[] = [];
  const counts = { filesTotal: drops.length, filesDone: 0, bytesTotal: bytesOf(drops), bytesDone: 0 };
  const bar = new Progress(output, "save", context.progress);
  await eachParallel(drops, PARALLEL, async (drop) => {
    const { path, revision, sizeBytes } = drop;
    try {
      const local = await directory.save(drop, () => open(context, drop));
      await output.item(
        { event: "saved", path, revision: Number(revision), sizeBytes: Number(sizeBytes), local },
        `saved ${contentName(drop)} as ${shownName(local)}`,
      );
    } catch (error) {
      const isChanged =
        error instanceof ChangedError || (error instanceof SafefileError && CHANGED.includes(error.status));
      if (revision > 0n || !isChanged) throw error;
      if (unsaved.push(path) > UNSAVED_MAX)
        throw new CliError(
          `Over ${UNSAVED_MAX} files have changed since the plan was made; stop the program that writes them, and restore again`,
        );
      output.doubt(path, `is not saved, and will not be dropped. ${error.message}`);
    }
    counts.filesDone += 1;
    counts.bytesDone += Number(sizeBytes);
    await bar.update({ ...counts });
  }).finally(() => bar.stop());
  return unsaved;
}

async function open({ client, signal }: CommandContext, { path, revision, etag }: DroppedContent): Promise<Download> {
  if (revision > 0n) return await client.downloadRevision(path, Number(revision), { signal });
  const download = await client.download(path, { signal });
  if (download.file?.etag === etag) return download;
  download.cancel();
  throw new ChangedError("It was changed or captured after the plan was made.");
}
