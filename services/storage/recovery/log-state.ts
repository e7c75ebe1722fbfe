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
  // A later time alone proves nothing: the cut may have brought back a replaced file that a daemon still wrote to.
  if (state === "published" && stat.mtimeNs > change.mtimeNs) return state;
  if (stat.inode !== (change.inode || maker.change.inode)) return "lost";
  // Another program has made this file since.
  if (stat.inode !== maker.change.inode) return state;
  if (state !== "published" && !sameMetadata(change.content, metadataOf(stat, extended))) return "lost";
  await using live = await volume.locate(path);
  await using file = await volume.openRead(live);
  return (await hasBase(file, append)) ? state : "lost";
}
