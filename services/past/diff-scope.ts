import { type PathScope, TreeGlobs } from "../read/query/tree-globs.js";

/**
 * The `include` and `exclude` of a diff, for the paths of one compared tree. They are matched against the paths that
 * the caller sees, so both releases of a deployed path get the same answers.
 */
export class DiffScope {
  private readonly globs: TreeGlobs;
  private readonly excludes: TreeGlobs;

  constructor(
    /** Its `path` is the one that the caller has named. */
    private readonly asked: Omit<PathScope, "tree">,
    private readonly tree: string,
  ) {
    this.globs = new TreeGlobs({ ...asked, tree: true });
    this.excludes = new TreeGlobs({ ...asked, tree: true, include: [] });
  }

  get hasAll(): boolean {
    return this.asked.include.length + this.asked.exclude.length === 0;
  }

  /** Whether a path below the tree is compared. Ask only about paths that the caller may read, as for `TreeGlobs`. */
  selects(path: string, isDirectory: boolean): boolean | Promise<boolean> {
    return this.globs.selects(this.shown(path), isDirectory);
  }

  /** Whether `path` or a path below it may be selected. An include can match at any depth, so only excludes tell. */
  async reaches(path: string): Promise<boolean> {
    return this.hasAll || ((await this.excludes.selects(this.shown(path), true)) && (await this.enters(path)));
  }

  async enters(directory: string): Promise<boolean> {
    return directory === this.tree || !(await this.globs.excludesAllBelow(this.shown(directory)));
  }

  /**
   * Whether a change of the directory itself is reported. The line `cache/` matches only what is below `cache`, but
   * whoever writes it wants to hear nothing of that directory. No include can match the top of the tree.
   */
  async showsDirectory(path: string): Promise<boolean> {
    return path === this.tree ? this.asked.include.length === 0 : await this.enters(path);
  }

  private shown(path: string): string {
    return this.asked.path + path.slice(this.tree.length);
  }
}
