/** Lines of other tools' exclude files. Git takes them for names, so they would silently match nothing. */
import { posix } from "node:path";
import { hostEntry, placesOf } from "./host-volume.js";

const FOREIGN: readonly (readonly [form: RegExp, why: string])[] = [
  [
    /^(~|\$[A-Z_]+|\$\{\w+\}|%\w+%)[/\\]./,
    "begins with a variable, which is not expanded: write the path within the tree",
  ],
  [
    /^(syntax: |(glob|rootglob|regexp|path|re|sh|fm|pp|pf):)/,
    "is written for Mercurial or Borg: write a pattern of .gitignore",
  ],
  [
    /^(\(\?d\))?\(\?i\)/,
    "is written for Syncthing: leave out the prefix, and write each letter in both cases, as in *.[Ll][Oo][Gg]",
  ],
  [/^\(\?d\)/, "is written for Syncthing: leave out the prefix"],
  [/^\^|\\\.\w+\$$/, "seems to be a regular expression: write a pattern of .gitignore"],
  [/(?<!\\)\{[^{}]*,[^{}]*\}/, "has braces, which are plain characters here: write one line for each choice"],
  [/[\w:*]\\(\w|$)/, "has a backslash, which separates no directories: write /"],
  [/^(["']).*\1$/, "has quotation marks, which count as part of the name: leave them out"],
  [/[^\\]\s#\s/, "has a comment, which counts as part of the name: give it a line of its own"],
  [/^\s|[\t\u00a0]$/, "begins or ends with white space, which counts as part of the name: remove it, or put it in []"],
];

/** Why a pattern does not match what it seems to; undefined for an ordinary one. */
export const whyForeign = (pattern: string): string | undefined => FOREIGN.find(([form]) => form.test(pattern))?.[1];

/** The tree from which the patterns of a command count. */
export interface PatternRoot {
  /** Its path in the volume. */
  readonly path: string;
  /** The local directory, for a command that copies. */
  readonly local?: string;
}

/** For a path of this host that lies in the tree, as restic takes it: the pattern that counts from the tree. */
export function fromHostPath(pattern: string, { path, local }: PatternRoot): string | undefined {
  if (!pattern.startsWith("/")) return undefined;
  const below = (top: string, whole: string) => (whole.startsWith(`${top}/`) ? whole.slice(top.length) : undefined);
  const end = pattern.endsWith("/") ? "/" : "";
  const places = placesOf(posix.resolve(pattern));
  const inVolumes = places.map((place) => below(path && `/${path}`, `/${place.path}${end}`));
  // In a tree at /app, the line /app/cache may well mean its own directory app.
  const tops = [...(local === undefined ? [] : [local]), ...places.map(({ root }) => posix.join(root, path))];
  if (tops.some((top) => hostEntry(top, posix.resolve(top)))) return undefined;
  const readings = [local === undefined ? undefined : below(posix.resolve(local), pattern), ...inVolumes];
  return readings.find((rest) => rest !== undefined && rest !== pattern && /[^/*]/.test(rest));
}
