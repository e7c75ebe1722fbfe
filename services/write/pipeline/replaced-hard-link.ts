/**
 * The state that a change replaces includes the file's hard links, or a restore would bring its names back as copies.
 * Another program can add a name without altering the bytes. And a restore replaces the names one after another, so the
 * last one is no longer a hard link when its turn comes.
 */
import type { Content } from "../../model/content.js";
import { hardLinkOf } from "../../model/hard-link.js";
import type { Intent } from "../../model/operation-request.js";
import type { Head } from "../../storage/protocol/heads.js";
import { mayUseReserve } from "../../volume/reserve/reserve-use.js";
import { type Stat, unless, type Volume } from "../../volume/volume.js";

type Replacing = Pick<Intent, "path" | "linkedInode">;

const wasLinked = ({ linkedInode }: Replacing, stat: Stat): boolean =>
  stat.type === "file" && stat.inode === linkedInode;

/** Adds the hard link that the live file had when the change was planned to `content`, which was read from it. */
export const withPlannedHardLink = (content: Content, intent: Replacing, stat: Stat | undefined): Content =>
  stat && !content.link && wasLinked(intent, stat) ? { hardLink: stat.inode, ...content } : content;

/** Whether the file has another name, or had one when the change was planned. */
export const isLinked = (intent: Replacing, stat: Stat): boolean => !!hardLinkOf(stat) || wasLinked(intent, stat);

/** Whether a file that has the content of its head must be saved again, because the head lacks its hard link. */
export async function lacksHardLink(volume: Volume, intent: Replacing, { change }: Head, stat: Stat): Promise<boolean> {
  if (!isLinked(intent, stat)) return false;
  if (change.content?.hardLink === stat.inode && change.mtimeNs === stat.mtimeNs) return false;
  // A full volume must let a file be deleted, and has no space for another copy (I20).
  if (mayUseReserve()) return false;
  if (wasLinked(intent, stat)) return true;
  // A cache, or a stat from before the baton, may still count a link that the service made for the change before.
  if (volume.kind === "network") await volume.refresh(intent.path);
  return (await unless(["ENOENT"], volume.peek(intent.path)))?.links !== 1;
}
