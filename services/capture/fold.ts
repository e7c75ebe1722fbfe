import type { PathDifference } from "./engine/difference.js";

/**
 * An entry that differs from its history. A wholly new or wholly deleted directory can be "folded": it is shown as one
 * entry, whose `sizeBytes` and `entriesBelow` sum up its contents.
 */
export interface StatusEntry {
  readonly path: string;
  readonly state: "new" | "changed" | "deleted";
  readonly type: PathDifference["type"];
  sizeBytes: number;
  entriesBelow: number;
  readonly isUnsteady?: true | undefined;
}

/** A directory that may still be folded: all entries seen below it have the same state as the directory. */
interface Candidate {
  readonly entry: StatusEntry;
  /** The directory's children, each already folded. They are output individually if the directory cannot be folded. */
  readonly below: StatusEntry[];
}

const isBelow = (path: string, { entry }: Candidate): boolean => path.startsWith(`${entry.path}/`);

/**
 * Whether more entries of the candidate directory may follow `path`. That is possible even if `path` is outside the
 * directory: in byte order, "a.txt" lies between "a" and "a/b".
 */
const mayContinue = (path: string, { entry }: Candidate): boolean =>
  path.startsWith(entry.path) && path.charAt(entry.path.length) <= "/";

/**
 * Folds each directory that is wholly new, or wholly deleted, into one entry. It takes all paths of a tree in byte
 * order, and keeps only the entries of the directories above the present one.
 */
export class Fold {
  /** The stack of directories that may still be folded, the outermost first. */
  private open: Candidate[] = [];

  /**
   * Adds the next path. `entry` is undefined if the path is unchanged. Returns the entries that are ready for output.
   */
  add(path: string, entry: StatusEntry | undefined): StatusEntry[] {
    let final = this.close(path);
    const mixed = this.open.filter((each) => isBelow(path, each) && each.entry.state !== entry?.state);
    if (mixed.length > 0) {
      this.open = this.open.filter((each) => !mixed.includes(each));
      final = final.concat(mixed.flatMap(({ entry, below }) => [entry, ...below]));
    }
    if (entry?.type === "directory" && entry.state !== "changed") this.open.push({ entry, below: [] });
    else if (entry) this.assign(entry, final);
    return final;
  }

  /** Returns the remaining entries. Call this after the last path. */
  end(): StatusEntry[] {
    return this.close("");
  }

  private close(path: string): StatusEntry[] {
    const final: StatusEntry[] = [];
    for (let last = this.open.at(-1); last && !mayContinue(path, last); last = this.open.at(-1)) {
      this.open.pop();
      for (const { sizeBytes, entriesBelow } of last.below) {
        last.entry.sizeBytes += sizeBytes;
        last.entry.entriesBelow += 1 + entriesBelow;
      }
      this.assign(last.entry, final);
    }
    return final;
  }

  private assign(entry: StatusEntry, final: StatusEntry[]): void {
    (this.open.findLast((each) => isBelow(entry.path, each))?.below ?? final).push(entry);
  }
}
