import { metadataOf, sameMetadata } from "../../model/attributes/file-metadata.js";
import { ignoreNotPlain, unless, type Volume } from "../../volume/volume.js";
import { type Extension, isUntouched } from "../protocol/extend-file.js";
import { type Head, type Heads, ignoreDamage } from "../protocol/heads.js";
import { hasBase } from "../protocol/written-part.js";
import type { PathHistory } from "./history.js";

/**
 * Why a log differs from its head, an append in place, after a power cut:
 *
 *     published     The append was flushed, so another program has made the difference. The file stays as it is.
 *     interrupted   The file may lack this append, but no earlier one.
 *     lost          The service had put the file there without a flush, and the cut may have undone that.
 */
export type LogState = "published" | "interrupted" | "lost";

/** `isReleased` says that the head's baton is finished, which happens only after the flush of the log. */
export async function logStateOf(
  { volume, heads }: { readonly volume: Volume; readonly heads: Heads },
  append: Pick<Extension, "change" | "bytes">,
  { chain }: PathHistory,
  isReleased: boolean,
): Promise<LogState> {
  const { change } = append;
  const { path } = change;
  const found = await unless(["ENOENT"], volume.examine(path, 0)).catch(ignoreNotPlain);
  const state = isReleased && !(found && isUntouched(change, found.stat)) ? "published" : "interrupted";
  let maker: Head | undefined;
  for (let at = chain.length - 1; at >= 0 && !maker; at--) {
    const head = await heads.headAt(path, chain[at]!).catch(ignoreDamage);
    if (!head?.change.inPlace && !head?.change.captured) maker = head;
  }
  if (!maker) return state;
  if (found?.stat.type !== "file") return "lost";
  const { stat, extended } = found;
  const isWrittenAfter = (timeMs: number) => Number(stat.mtimeNs / 1_000_000n) > timeMs;
  // A file that the cut has brought back is older than the change that had replaced it.
  if (stat.inode !== maker.change.inode)
    return stat.inode === change.inode || isWrittenAfter(maker.record.timeMs) ? state : "lost";
  if (![stat.inode, 0n].includes(change.inode)) return "lost";
  if (state === "published") return state;
  if (!sameMetadata(change.content, metadataOf(stat, extended))) return "lost";
  await using live = await volume.locate(path);
  await using file = await volume.openRead(live);
  return (await hasBase(file, append)) ? state : "lost";
}
