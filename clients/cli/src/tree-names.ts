/**
 * Detects patterns that begin with the name of their own tree, such as `site/secrets` for the tree `site`. They work with
 * tar and rsync. Here a pattern counts from the root of the tree, so they would match nothing.
 */
import { posix } from "node:path";
import { behindTree } from "#services/model/patterns/foreign-excludes.js";
import { type CommandContext, volumePath } from "./command-context.js";
import type { PatternRoot } from "./host-patterns.js";
import { hostEntry, locationsOf, ServedVolume } from "./host-volume.js";

/** For at most so many patterns, both readings are looked up. A long file must not delay the command. */
const COMPARED_MAX = 100;

/** `a/b/c`, `b/c` and `c` for `a/b/c`. */
const tailsOf = (path: string): string[] =>
  path.split("/").flatMap((name, at, names) => (name === "" ? [] : names.slice(at).join("/")));

/** The names before the first one with a wildcard. */
const literalOf = (pattern: string): string => volumePath(pattern.replace(/[^/]*[*?[\\{(].*/s, ""));

/** The names by which a user knows one tree: its path in the volume and on this host, and each end of those. */
export class TreeNames {
  private readonly names: readonly string[];
  private readonly volume: ServedVolume;
  private compared = 0;

  constructor(
    context: CommandContext,
    private readonly root: PatternRoot,
  ) {
    const { path, local } = root;
    const deployed = path.replace(/\.releases\/\d+(?=\/|$)/, "");
    this.names = [path, deployed, local === undefined ? "" : posix.resolve(local)].flatMap(tailsOf);
    this.volume = new ServedVolume(context);
  }

  /**
   * Says what is wrong with a pattern that begins with a name of the tree. Undefined for any other, and if the tree has a
   * directory of that name, unless only the shorter pattern leads to an entry. `prefix` stood before it, such as `!`.
   */
  async whyMistaken(typed: string, prefix: string): Promise<string | undefined> {
    const pattern = typed.replace(/^\.(?=\/)/, "");
    const [start = "", whole = ""] = /^(\/|\*\*\/|)(.*)$/s.exec(pattern)!.slice(1);
    if (!/\/[^/]/.test(whole)) return undefined;
    const names = start === "" ? [...this.names, ...this.namesFromHere(whole)] : this.names;
    const name = names.find((each) => whole.startsWith(`${each}/`));
    const meant = name === undefined ? behindTree({ path: this.root.path }, pattern) : whole.slice(name.length);
    if (meant === undefined) return undefined;
    // A pattern for any depth may well mean a directory of that name further down.
    if (start === "**/" || (await this.has(whole.slice(0, whole.indexOf("/"))))) {
      if (name === undefined || literalOf(meant) === "" || ++this.compared > COMPARED_MAX) return undefined;
      if ((await this.has(literalOf(whole))) || !(await this.has(literalOf(meant)))) return undefined;
    }
    const asTyped = `${prefix}${start || "/"}${whole.replace(/[^/!^]/u, "[$&]")}`;
    return `begins with the path of the tree, but patterns count from its root: write ${prefix}${meant}, or ${asTyped} for that path within the tree`;
  }

  /** The tree's path from the working directory, if the pattern leads from there into the volume: `data/site` in /mnt. */
  private namesFromHere(pattern: string): string[] {
    if (!hostEntry(pattern.slice(0, pattern.indexOf("/")))) return [];
    const locations = locationsOf(posix.resolve(pattern));
    return locations.map(({ root }) => posix.relative(".", posix.join(root, this.root.path)));
  }

  private async has(relative: string): Promise<boolean> {
    const { path, local } = this.root;
    if (local !== undefined && hostEntry(local, relative)) return true;
    return await this.volume.hasOrHad(volumePath(`${path}/${relative}`));
  }
}
