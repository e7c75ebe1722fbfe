const GROUP = 0o070;
const OTHERS = 0o007;

const passingOf = (mode: number): number => (mode & 0o010 ? GROUP : 0) | (mode & 0o001 ? OTHERS : 0);

/**
 * Says who can reach the entries of a directory, in the source of a copy and in its target. A 0644 file is private
 * in a 0700 directory, and must stay so in one of 0755. Every copy of a tree decides that by `narrowed`.
 *
 * A chain begins at the directories that the user has named, so those above them do not count, as with cp(1). Only modes
 * are compared. For an entry that stays where it is, the source is the tree before the change.
 */
export class Chain {
  /** Above the top of both trees. */
  static readonly OPEN = new Chain(GROUP | OTHERS, GROUP | OTHERS);

  /** Each field has the bits of those classes of users that may pass all directories. */
  private constructor(
    private readonly source: number,
    private readonly target: number,
  ) {}

  /** The chain within a directory that has these modes. One whose mode is not known counts as open. */
  into(sourceMode = 0o777, targetMode = 0o777): Chain {
    return new Chain(this.source & passingOf(sourceMode), this.target & passingOf(targetMode));
  }

  /** Whether the target lets in users whom the source keeps out. */
  get isExposed(): boolean {
    return (this.target & ~this.source) !== 0;
  }

  /** The mode with which no such user can read an entry. Others lose their bits first, and the group if it has to. */
  narrowed(mode: number, type: "file" | "directory"): number {
    const exposed = this.target & ~this.source;
    const reading = mode & (type === "directory" ? 0o055 : 0o044);
    if (reading & exposed & GROUP) return mode & ~(GROUP | OTHERS);
    // The entry may have another group than its directories, whose members then read it as others.
    return exposed !== 0 && reading & OTHERS ? mode & ~OTHERS : mode;
  }
}
