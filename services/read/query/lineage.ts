import { sameStatFields } from "../../model/attributes/file-metadata.js";
import { typeOfContent } from "../../model/link.js";
import type { OperationId } from "../../model/operation.js";
import { changeOf } from "../../model/record.js";
import type { Journals } from "../../storage/journal/journals.js";
import { type Baton, type Batons, isFinished, isWaiting } from "../../storage/protocol/batons.js";
import { type InPlaceChange, isInPlace } from "../../storage/protocol/extend-file.js";
import { type Head, type Heads, ignoreDamage, isDamage } from "../../storage/protocol/heads.js";
import { committedName, fencedName } from "../../storage/protocol/names.js";
import { isStaged } from "../../storage/protocol/staging.js";
import { isUnchanged, isUnwritten, looksAlike } from "../../volume/unchanged.js";
import type { LiveName, Stat, Volume } from "../../volume/volume.js";

/** How many past changes are searched for a file that was replaced while a reader examined it. */
const CHANGES_MAX = 256;

/**
 * Who wrote the file that a reader found:
 *
 * - SERVICE: the change `head` wrote it. `isNewest` means that this is certainly the path's newest change.
 * - OUTSIDE: another program wrote it. `isManaged` says that the path has a history, and `newest` is its head.
 * - OVERTAKEN: the file has been replaced meanwhile, and matches no recent change. The reader must retry.
 *
 * `whole` is set if the file was found during an append in place. It has the size and time of the state to report, and
 * a read must end at that size (I2).
 */
export type FileOrigin = (
  | { readonly by: "SERVICE"; readonly head: Head; readonly isNewest: boolean }
  | { readonly by: "OUTSIDE"; readonly isManaged: boolean; readonly newest?: Head | undefined }
  | { readonly by: "OVERTAKEN" }
) & { readonly whole?: Pick<Stat, "sizeBytes" | "mtimeNs"> };

/**
 * Finds out which change wrote the file that a reader found at a path.
 *
 * Readers take no lock. They stat the file, and then read the path's baton, the ownership record that names its newest
 * change. Further changes may commit in between. The reader's file is still a complete revision (I2), but perhaps not
 * the newest. So if the file does not match the newest change, there are two cases:
 *
 * - The file is still at the path. Then another program wrote it, even if it resembles an older revision.
 * - The file has been replaced. Then it is compared with the last `CHANGES_MAX` changes, by inode, mtime, size, mode
 *   and owner. The reader must retry if none matches, or if the search reaches a write by another program.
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
    // A change takes the baton before it puts its file in place, and the reader has already found the file. So if the
    // service wrote that file, the baton read here names either that change or a later one.
    const baton = await this.batons.see(live.path);
    if (!baton) return { by: "OUTSIDE", isManaged: false };
    const newest = await this.newest(baton, live, stats).catch(async (error: unknown): Promise<Head[] | undefined> => {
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
    const pending = isFinished(baton) ? undefined : newest.at(-1);
    if (pending && isDuring(pending, stats)) {
      const marker = this.volume.control(committedName(pending.record.operation));
      if (await this.volume.isThere(marker)) return await this.during(pending, stats);
    }
    // A change of attributes in place has the inode of the file before it, so only its staged name shows its state.
    if (pending?.change.kind === "ATTRIBUTES" && pending.record.operation === baton.owner)
      if (pending.change.inode === stats.inode) {
        if (await this.isUncommitted(baton.owner)) newest.pop();
        else if (await this.isBeingSet(pending, stats)) return { by: "SERVICE", head: pending, isNewest: false };
      }
    // `newest` has up to two candidates. Try the one with the file's inode first. Both may have written the same bytes,
    // and then a comparison of contents would accept the wrong one.
    for (const head of newest[1]?.change.inode === stats.inode ? newest.toReversed() : newest)
      if (head.change.content && (await this.heads.isLive(head, live, stats))) {
        // An unfinished change may only have the same bytes as the file, and may still be aborted.
        const hasCommitted = head !== pending || head.change.inode === stats.inode;
        return { by: "SERVICE", head, isNewest: hasCommitted && head.record.operation === baton.owner };
      }
    const isThere = await this.isThere(live, stats);
    // Search older changes only if the file has been replaced. If it is still at the path and does not match the newest
    // change, another program wrote it.
    const found = isThere ? undefined : await this.earlier(newest, stats);
    if (found && isDuring(found, stats)) return await this.during(found, stats);
    if (found) return { by: "SERVICE", head: found, isNewest: false };
    if (!isThere) return { by: "OVERTAKEN" };
    const last = newest.find(({ record }) => record.operation === baton.last);
    return { by: "OUTSIDE", isManaged: !isFinished(baton) || baton.last !== "-", newest: last };
  }

  /**
   * The changes that may have written the live file, oldest first. Usually that is just the last finished change. While
   * a change is in progress, the file may be from that change or from the one before it, so both are returned.
   */
  private async newest(baton: Baton, { path }: LiveName, stats: Stat): Promise<Head[]> {
    const last = await this.heads.headAt(path, baton.last);
    // The last change may have committed without its file being renamed into place yet. `isWaiting` shows that for an
    // ordinary change, and `isPublishing` for a large transaction. The live file may then be from the change before.
    const isAhead = isWaiting(baton) || this.batons.cold.claims?.isPublishing(path);
    const before = last && isAhead && (await this.heads.before(last.change));
    if (last && before) return [before, last];
    // The owner has not written to this log. Its record may not exist yet, and a search for it reads a whole journal.
    if (last && isInPlace(last.change) && last.change.inode === stats.inode)
      if (stats.sizeBytes < last.change.content.sizeBytes || isMadeBy(last, stats)) return [last];
    const record =
      isFinished(baton) || isWaiting(baton)
        ? undefined
        : await this.journals.find(baton.owner, path).catch(ignoreDamage);
    const change = record && changeOf(record, path);
    return [...(last ? [last] : []), ...(record && change ? [{ record, change }] : [])];
  }

  private async isUncommitted(operation: OperationId): Promise<boolean> {
    const { volume } = this;
    return (
      (await isStaged(volume, operation)) || (await volume.stat(volume.control(fencedName(operation)))) !== undefined
    );
  }

  /** Whether the file has the bytes of a committed change of attributes, and may have only some of those yet. */
  private async isBeingSet({ record, change }: Head, stats: Stat): Promise<boolean> {
    if (!looksAlike({ mtimeNs: change.mtimeNs, sizeBytes: change.content?.sizeBytes }, stats)) return false;
    return await this.volume.isThere(this.volume.control(committedName(record.operation)));
  }

  /** The origin of a file that the append `head` was being written to: that append if it is whole, or else its base. */
  private async during(head: Head, stats: Stat): Promise<FileOrigin> {
    const { content, inPlace, mtimeNs, external } = head.change as InPlaceChange;
    const { sizeBytes } = content;
    if (stats.sizeBytes === sizeBytes) return { by: "SERVICE", head, isNewest: false, whole: { sizeBytes, mtimeNs } };
    const whole = { sizeBytes: inPlace.offset, mtimeNs: inPlace.mtimeNs };
    let base = external ? undefined : await this.heads.before(head.change);
    while (base?.record.leader === head.record.operation) base = await this.heads.before(base.change);
    return base?.change.content?.sizeBytes === inPlace.offset
      ? { by: "SERVICE", head: base, isNewest: false, whole }
      : { by: "OUTSIDE", isManaged: true, whole };
  }

  private async isThere(live: LiveName, stats: Stat): Promise<boolean> {
    await this.volume.refresh(live.path);
    return isUnchanged(stats, await this.volume.stat(live));
  }

  /** Searches the history backwards for the change whose record fits the file's attributes. */
  private async earlier(newest: readonly Head[], stats: Stat): Promise<Head | undefined> {
    const made = newest.find((head) => isMadeBy(head, stats) || isDuring(head, stats));
    if (made) return made;
    let [at] = newest;
    for (let probed = 0; at && probed < CHANGES_MAX; probed++) {
      // This change replaced a file that another program had written, and the reader may have found that file. Stop
      // here. That file can have the same inode and times as an older revision, and would be mistaken for it.
      if (at.change.external?.deleted === false) return undefined;
      at = await this.heads.before(at.change);
      if (at && (isMadeBy(at, stats) || isDuring(at, stats))) return at;
    }
    return undefined;
  }
}

const isMadeBy = ({ change: { content, inode, mtimeNs } }: Head, stats: Stat): boolean =>
  content !== undefined &&
  typeOfContent(content) === stats.type &&
  isUnwritten({ inode, mtimeNs, sizeBytes: content.sizeBytes }, stats) &&
  sameStatFields(content, stats);

/** Whether the file can have had `stats` while this change appended to it in place. */
const isDuring = ({ change }: Head, stats: Stat): boolean =>
  isInPlace(change) &&
  change.inode === stats.inode &&
  change.inPlace.offset <= stats.sizeBytes &&
  stats.sizeBytes <= change.content.sizeBytes &&
  sameStatFields(change.content, stats);
