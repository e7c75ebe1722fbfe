import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import { baseNameOf, type FilePath } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { Stat } from "../../volume/volume.js";
import type { Item } from "../engine/item.js";

/**
 * The memory limit for the paths of move candidates, the files to which a missing file may have been moved. Beyond the
 * limit, a moved file is recognized only if it has kept its inode.
 */
const BYTES_MAX = 16 * 1024 * 1024;
const CANDIDATE_BYTES = 160;
/** A path is indexed with up to this many suffixes stripped, so that `a.doc` finds `a.doc.id-7.[a@b.org].locked`. */
const SUFFIXES_MAX = 5;
/** How many candidates are kept for one stripped name. Rotated logs have several. */
const NAMESAKES_MAX = 3;

/** A live file that is new or changed. */
export interface MoveCandidate {
  readonly path: FilePath;
  readonly sizeBytes: number;
  readonly ctimeNs: bigint;
  readonly isNew: boolean;
}

export const holdsFile = (head: HeadEntry | undefined): boolean => head?.type === "file" || head?.type === "link";

/** A fingerprint of the attributes that a rename preserves. */
const identityOf = ({ inode, mtimeNs, sizeBytes, type }: Stat | HeadEntry): number =>
  fingerprintOf(`${inode} ${mtimeNs} ${type === "file" ? sizeBytes : ""}`);

const copyKeysOf = (path: FilePath, { sizeBytes, mtimeNs }: Stat | HeadEntry): number[] =>
  [`time ${sizeBytes} ${mtimeNs}`, `copy ${sizeBytes} ${baseNameOf(path)}`].map(fingerprintOf);

function withoutSuffix(path: string): string | undefined {
  const at = Math.max(path.lastIndexOf("."), path.search(/-\d{8}$/));
  return at > path.lastIndexOf("/") + 1 ? path.slice(0, at) : undefined;
}

const sameNameKeysOf = (path: string): number[] => {
  const first = fingerprintOf(`name ${path}`);
  return Array.from({ length: NAMESAKES_MAX }, (_, at) => first - at);
};

/** Indexes live files to suggest where a file may have been moved or copied. `ContentProbe` then compares contents. */
export class MoveCandidates {
  private readonly identities = new Fingerprints();
  private readonly indexes = new Fingerprints();
  private readonly all: MoveCandidate[] = [];
  private sizeBytes = 0;

  /** The approximate memory use. The unit is one entry of a `Fingerprints` hash table. */
  get size(): number {
    return this.identities.size + 2 * this.indexes.size;
  }

  add({ path, walked, verdict, head }: Item): void {
    const stat = walked?.stat;
    if (!stat || stat.type === "directory") return;
    // Record the identity of unchanged files too, because a move target can look unchanged. That happens if a capture
    // stored the new name of a moved file, and was killed before it stored the deletion of the old name.
    this.identities.set(identityOf(stat));
    if (verdict !== "open" || stat.type !== "file" || this.sizeBytes > BYTES_MAX) return;
    const index = this.all.length;
    this.all.push({ path, sizeBytes: stat.sizeBytes, ctimeNs: stat.ctimeNs, isNew: !holdsFile(head) });
    this.sizeBytes += CANDIDATE_BYTES + 2 * path.length;
    for (const key of [fingerprintOf(`inode ${stat.inode}`), ...copyKeysOf(path, stat)]) this.indexes.set(key, index);
    let name = withoutSuffix(path);
    for (let count = 0; name && count < SUFFIXES_MAX; count++, name = withoutSuffix(name)) {
      const key = sameNameKeysOf(name).find((each) => !this.indexes.has(each));
      if (key) this.indexes.set(key, index);
    }
  }

  /** Whether some live file has the inode, size and modification time of `head`. */
  hasIdentityOf(head: HeadEntry): boolean {
    return this.identities.size > 0 && this.identities.has(identityOf(head));
  }

  withInodeOf(head: HeadEntry): MoveCandidate | undefined {
    return this.find(head, () => [fingerprintOf(`inode ${head.inode}`)])[0];
  }

  /**
   * Returns the possible copies of `head`: files with the same size, and with either the same mtime or the same base
   * name.
   */
  copiesOf(head: HeadEntry): MoveCandidate[] {
    return this.find(head, () => (head.sizeBytes > 0 ? copyKeysOf(head.path, head) : []));
  }

  /**
   * Returns the files with a name like that of `head`. For `a.doc`, names such as `a.doc.locked` come first, then names
   * such as `a.locked`.
   */
  namesakesOf(head: HeadEntry): MoveCandidate[] {
    return this.find(head, () => [head.path, withoutSuffix(head.path) ?? []].flat().flatMap(sameNameKeysOf));
  }

  private find({ path, type }: HeadEntry, keys: () => number[]): MoveCandidate[] {
    if (this.all.length === 0 || type !== "file") return [];
    return keys()
      .flatMap((key) => this.all[this.indexes.get(key) ?? this.all.length] ?? [])
      .filter((each) => each.path !== path);
  }
}
