/**
 * The history root holds all that must survive the loss of the served tree. By default it is `.safefile` itself. With
 * the setting `historyRoot` it is another directory, and no rename or link crosses between the two
 * (docs/internals/history-root.md). A *control name* is the path of a store file as `Volume.control` takes it.
 */
import type { Volume } from "../volume.js";

/** The top-level names that `Volume.control` looks up in the history root. */
export const HISTORY_NAMES: ReadonlySet<string> = new Set([
  "history",
  "objects",
  "audit",
  "captures",
  "restores",
  "tree-jobs",
  "imports",
  "incidents",
  "notified",
  "reports",
  "mirror",
  "clock",
  "verification",
]);

/**
 * A control name with this prefix is looked up in the history root. It is needed for directories that exist both there
 * and in `.safefile`, such as `fenced` and `found`.
 */
const PREFIX = "historyRoot/";

type Rooted = Pick<Volume, "roots">;

export const isHistoryName = (name: string): boolean =>
  name.startsWith(PREFIX) || HISTORY_NAMES.has(name.split("/", 1)[0]!);

/** The control name of `name` in the history root. Needed for temporary files that are renamed into the history. */
export const inHistory = ({ roots }: Rooted, name: string): string => (roots ? PREFIX + name : name);

/** The control name of `name` in the root that holds `other`. */
export const inRootOf = (volume: Rooted, other: string, name: string): string =>
  isHistoryName(other) ? inHistory(volume, name) : name;

/** The control names of `name` in each root that the volume has. */
export const inEachRoot = ({ roots }: Rooted, name: string): string[] => (roots ? [name, PREFIX + name] : [name]);

/** A control name, relative to its root. */
export const withinRoot = (name: string): string => (name.startsWith(PREFIX) ? name.slice(PREFIX.length) : name);

/** A control name as a message shows it. */
export const shownName = ({ roots }: Rooted, name: string): string =>
  roots && isHistoryName(name) ? `${roots.historyPath}/${withinRoot(name)}` : `.safefile/${name}`;

/**
 * The `Volume` that holds the history. Use it for the history's `kind` and `space`, because `volume.kind` and
 * `volume.space` describe the served tree.
 */
export const historyOf = (volume: Volume): Volume => volume.roots?.history ?? volume;

/** Whether the tree and the history take from the same free space. */
export const sharesSpace = ({ roots }: Rooted): boolean => roots?.isOneFileSystem ?? true;
