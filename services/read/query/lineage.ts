import { sameStatFields } from "../../model/file-metadata.js";
import { typeOfContent } from "../../model/link.js";
import { changeOf } from "../../model/record.js";
import type { Journals } from "../../storage/journal/journals.js";
import { type Baton, type Batons, isFinished, isWaiting } from "../../storage/protocol/batons.js";
import { type Head, type Heads, ignoreDamage, isDamage } from "../../storage/protocol/heads.js";
import type { LiveName, Stat, Volume } from "../../volume/volume.js";

/** How many past changes are searched for a file that was replaced while a reader examined it. */
const CHANGES_MAX = 256;

/**
 * Who wrote the file that a reader found:
 *
 * - SERVICE: the change `head` wrote it. `isNewest` means that this is certainly the path's newest change.
 * - OUTSIDE: another program wrote it. `isManaged` says that the path has a history.
 * - OVERTAKEN: the file has been replaced meanwhile, and matches no recent change. The reader must retry.
 */
export type FileOrigin =
  | { readonly by: "SERVICE"; readonly head: Head; readonly isNewest: boolean }
  | { readonly by: "OUTSIDE"; readonly isManaged: boolean }
  | { readonly by: "OVERTAKEN" };

/**
 * Finds the change that made the file which a reader found at a path. The path may have changed several times since,
 * and the reader's file is a whole revision all the same (I2).
 *
 * Readers take no lock, so changes may commit between the stat of the file and the read of its baton (the path's
 * ownership record). A file that was replaced meanwhile is searched among the last `CHANGES_MAX` changes, by inode,
 * modification time, size, mode and owner. If none fits, or an external change lies between, the reader retries. A file
 * that is still at the path and is not what the newest change left is external, even if it resembles an older revision.
 */
export class FileLineage {
  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly batons: Batons,
    private readonly heads: Heads,
  ) {}

  /** `stats` describes the regular file or link that the reader found at `live`. */
  async originOf(live: LiveName, stats: Stat): Promise<FileOrigin> {
    // The baton is read after the file was found. So the change that made the file owns the baton, or owned it before.
    const baton = await this.batons.see(live.path);
    if (!baton) return { by: "OUTSIDE", isManaged: false };
    const newest = await this.newest(baton, live).catch(async (error: unknown): Promise<Head[] | undefined> => {
      // A missing record need not be real damage. Since the baton was read, the path may have changed, and retention
      // may have removed its former newest record (H6).
      if (!isDamage(error)) throw error;
      // So if the baton has moved on, let the reader retry. Otherwise the record is really lost, and the file is
      // treated as written by another program (I18).
      if ((await this.batons.probe(live.path))?.last !== baton.last) return undefined;
      this.journals.onDamage(error);
      return [];
    });
    if (!newest) return { by: "OVERTAKEN" };
    // Check first the change whose inode matches. The unfinished change may have written the same bytes as the previous
    // one, and then only the inode tells their files apart.
    for (const head of newest[1]?.change.inode === stats.inode ? newest.toReversed() : newest)
      if (head.change.content && (await this.heads.isLive(head, live, stats)))
        return { by: "SERVICE", head, isNewest: head.record.operation === baton.owner };
    const isThere = await this.isThere(live, stats);
    // Search older changes only if the file has been replaced. If it is still at the path and does not match the newest
    // change, another program wrote it.
    const found = isThere ? undefined : await this.earlier(newest, stats);
    if (found) return { by: "SERVICE", head: found, isNewest: false };
    return isThere ? { by: "OUTSIDE", isManaged: !isFinished(baton) || baton.last !== "-" } : { by: "OVERTAKEN" };
  }

  /** The changes that may have left the live file: the last finished one, and one published but not finished yet. */
  private async newest(baton: Baton, { path }: LiveName): Promise<Head[]> {
    const last = await this.heads.headAt(path, baton.last);
    // The last change may be committed but not yet renamed into place (published). That is so while the baton is in the
    // waiting state, or a large transaction is publishing. The live file may then still be from the change before.
    const isAhead = isWaiting(baton) || this.batons.cold.claims?.isPublishing(path);
    const before = last && isAhead && (await this.heads.before(last.change));
    if (last && before) return [before, last];
    const record =
      isFinished(baton) || isWaiting(baton)
        ? undefined
        : await this.journals.find(baton.owner, path).catch(ignoreDamage);
    const change = record && changeOf(record, path);
    return [...(last ? [last] : []), ...(record && change ? [{ record, change }] : [])];
  }

  private async isThere(live: LiveName, stats: Stat): Promise<boolean> {
    await this.volume.refresh(live.path);
    const now = await this.volume.stat(live);
    return now?.inode === stats.inode && now.mtimeNs === stats.mtimeNs && now.ctimeNs === stats.ctimeNs;
  }

  /** Searches the history backwards for the change whose record fits the file's attributes. */
  private async earlier(newest: readonly Head[], stats: Stat): Promise<Head | undefined> {
    const made = newest.find((head) => isMadeBy(head, stats));
    if (made) return made;
    let [at] = newest;
    for (let probed = 0; at && probed < CHANGES_MAX; probed++) {
      // Stop at an external write. The reader may have found that external file, which can match an earlier revision in
      // all attributes, including inode and times.
      if (at.change.external?.deleted === false) return undefined;
      at = await this.heads.before(at.change);
      if (at && isMadeBy(at, stats)) return at;
    }
    return undefined;
  }
}

const isMadeBy = ({ change: { content, inode, mtimeNs } }: Head, stats: Stat): boolean =>
  content !== undefined &&
  typeOfContent(content) === stats.type &&
  inode === stats.inode &&
  mtimeNs === stats.mtimeNs &&
  content.sizeBytes === stats.sizeBytes &&
  sameStatFields(content, stats);
