/**
 * A replacement cuts off a program that has the file open: its later writes go to a file without a name. An append or a
 * change of attributes needs no new file, so it goes in place beside such a program, or is refused.
 */
import { OpenForWritingError } from "../../../errors/index.js";
import { until } from "../../../model/async/waiting.js";
import type { Intent, Operation } from "../../../model/operation-request.js";
import type { FilePath } from "../../../model/paths/path.js";
import type { Head } from "../../../storage/protocol/heads.js";
import { hasGrown } from "../../../volume/unchanged.js";
import { type Name, type Stat, unless, type Volume } from "../../../volume/volume.js";
import { RestartAppend } from "./restart-append.js";

/** A writer counts only if it is still there after these pauses. `>>` and other replicas close the file at once. */
const BRIEFLY = { attemptsMax: 5, pauseMs: (attempt: number) => 3 ** attempt };

/** Where the kernel does not tell, a file counts as open for this long after another program has appended to it. */
const GROWING_MS = 60_000;

/** As `Volume.isOpenForWriting`, but a program that closes the file within a moment does not count. */
async function staysOpen(volume: Volume, live: Name): Promise<boolean | undefined> {
  let isOpen: boolean | undefined;
  await until(BRIEFLY, async () => {
    isOpen = await volume.isOpenForWriting(live);
    return !isOpen;
  });
  return isOpen;
}

/** A live file, and the newest revision of its path. */
interface HeadAndStat {
  readonly head: Head | undefined;
  readonly stat?: Stat | undefined;
}

/** Whether another program has appended to the file since its last revision. */
const isAppendedTo = ({ head, stat }: HeadAndStat): boolean =>
  hasGrown({ inode: head?.change.inode, sizeBytes: head?.change.content?.sizeBytes }, stat);

/** Throws if a program has the file open for writing. `reason` says why the change cannot be made in place. */
export async function assertClosed(volume: Volume, path: FilePath, found: HeadAndStat, reason: string): Promise<void> {
  await using live = await unless(["ENOENT"], volume.locate(path));
  const isGrowing = isAppendedTo(found) && Number((found.stat?.mtimeNs ?? 0n) / 1_000_000n) > Date.now() - GROWING_MS;
  if (live && ((await staysOpen(volume, live)) ?? isGrowing)) throw new OpenForWritingError({ path, reason });
}

/** Whether an append may be made in place. */
export const isLoneAppend = ({
  intents,
  checks = [],
}: Pick<Operation, "intents"> & Partial<Pick<Operation, "checks">>) =>
  intents.length + checks.length === 1 && intents[0]?.source?.from === "append";

/** Whether the service has made the live file anew, and nothing has written to it since. */
const isOwnFile = ({ change: { kind, captured, inPlace } }: Head): boolean =>
  !captured && !inPlace && kind !== "MOVE" && kind !== "ATTRIBUTES";

/**
 * For an append that is about to replace the file with `stat`. Throws RestartAppend if it is to go in place, and
 * OpenForWritingError if it would have to, and cannot.
 */
export async function checkWriters(
  volume: Volume,
  operation: Operation,
  intent: Intent,
  { head, isHead, stat }: { readonly head: Head | undefined; readonly isHead: boolean; readonly stat: Stat },
): Promise<void> {
  // The obstacle was that of another file, as after a rotation.
  if ((intent.replacesOnly ?? stat.inode) !== stat.inode) throw new RestartAppend();
  const isOwn = isHead && head !== undefined && isOwnFile(head);
  // On a local volume the last check asks anyway, without a round trip of its own.
  if (isOwn && volume.kind === "local" && !intent.disturbances) return;
  if (intent.obstacle || !isLoneAppend(operation))
    return await assertClosed(
      volume,
      intent.path,
      { head, stat },
      intent.obstacle ?? "the append is part of a transaction",
    );
  if (isAppendedTo({ head, stat })) throw new RestartAppend();
  await using live = await volume.locate(intent.path);
  const isOpen = await (isOwn ? staysOpen(volume, live) : volume.isOpenForWriting(live));
  // If the kernel does not tell, the program that has made or grown the file may still have it open.
  if (isOpen ?? !isOwn) throw new RestartAppend();
}
