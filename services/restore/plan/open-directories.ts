import { yieldIfDue } from "../../model/async/event-loop.js";
import { chained, type Items, mapped } from "../../model/async/sequences.js";
import {
  MORE_OPEN,
  modeMerged,
  NARROWED,
  SHOWING_BITS,
  TARGET_STAYS_OPEN,
} from "../../model/attributes/directory-access.js";
import { type FilePath, parentOf } from "../../model/paths/path.js";
import type { FoundDirectories } from "../../past/found-directories.js";
import { rightsOf } from "../../past/stored-rights.js";
import { hasCapability, keepsSetgid } from "../../volume/capabilities.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";
import { volumeUser } from "../../volume/user.js";
import type { Volume } from "../../volume/volume.js";
import type { RestoreIntents } from "../intents.js";
import { blank, type ClosedDirectory, failed, left, type RestoreStep } from "../step.js";
import { type Parent, UNKNOWN_PARENT } from "./layout.js";

interface Parts {
  readonly volume: Pick<Volume, "rights">;
  readonly directories: FoundDirectories;
  readonly intents: RestoreIntents;
  readonly spill: Spill;
  /** The plan may be applied much later, when a directory has been made or opened. */
  readonly isDryRun: boolean;
}

/** The existing directories from the target down to one of them. */
interface Way {
  /** The first that is too open, and cannot be closed. */
  readonly obstacle?: FilePath;
  readonly closed: readonly ClosedDirectory[];
}

const UNKNOWN_SOURCE = "exists, and the history does not say who could enter its source";

/**
 * An import, or a restore to another path, may put private files into a directory that exists and is more open than
 * their own. This adds the step that closes such a directory first, or else leaves the files out.
 */
export class OpenDirectories {
  private readonly ways: SpillMap<FilePath, Way>;
  /** The modes of the directories that have a step of their own. */
  private readonly modes: SpillMap<FilePath, number>;
  private readonly closings: SpillMap<FilePath, RestoreStep>;

  constructor(
    private readonly parts: Parts,
    private readonly target: FilePath | "",
    /** The rights of the source of a directory at the target. Without a mode, the job has no such source. */
    private readonly sourceOf: (directory: FilePath) => Promise<Parent | undefined>,
  ) {
    this.ways = parts.spill.map();
    this.modes = parts.spill.map();
    this.closings = parts.spill.map();
  }

  async applyTo(wanted: Items<RestoreStep>, stop: AbortSignal): Promise<Items<RestoreStep>> {
    const { directories, spill, isDryRun } = this.parts;
    if (!isDryRun && !(await directories.isThere(this.target))) return wanted;
    using changed = spill.map<FilePath, RestoreStep>();
    for await (const step of wanted) {
      stop.throwIfAborted();
      await yieldIfDue();
      const instead = await this.guarded(step).catch((error: unknown) => failed(step, error));
      if (instead) await changed.set(step.path, instead);
    }
    if (changed.size + this.closings.size === 0) return wanted;
    const others = mapped(wanted, async (step) => {
      if (step.action === "UNCHANGED" && (await this.closings.has(step.path))) return undefined;
      return (await changed.get(step.path)) ?? step;
    });
    const closings = mapped(this.closings, ([, step]) => step);
    return await spill.listOf(chained<RestoreStep>(closings, others));
  }

  /** What takes the place of a step below a directory that is too open; undefined for any other step. */
  private async guarded(step: RestoreStep): Promise<RestoreStep | undefined> {
    if (!step.change || step.action === "DELETED") return undefined;
    if (step.type === "directory") await this.modes.set(step.path, step.change.mode ?? 0o777);
    const { obstacle, closed } = await this.wayTo(step.path);
    if (obstacle) return left(step, `${obstacle} ${MORE_OPEN}, and the job may not close it. Close it, and repeat.`);
    return closed.length > 0 ? { ...step, closedAbove: closed } : undefined;
  }

  private async wayTo(path: FilePath): Promise<Way> {
    const parent = parentOf(path) as FilePath | "";
    if (parent === "" || parent.length < this.target.length) return { closed: [] };
    const known = await this.ways.get(parent);
    if (known) return known;
    const above = await this.wayTo(parent);
    const way = above.obstacle ? above : await this.close(parent, above);
    await this.ways.set(parent, way);
    return way;
  }

  /** Plans to close the directory if that is needed, and if the service and the caller may. */
  private async close(path: FilePath, above: Way): Promise<Way> {
    const { volume, directories, intents, isDryRun } = this.parts;
    const live = await directories.at(path);
    const isDirectory = live?.type === "directory";
    const source = isDirectory || isDryRun ? await this.sourceOf(path) : undefined;
    if (source?.mode === undefined) return above;
    if (!isDirectory) return await this.watch({ path, mode: source.mode, isNew: true }, above);
    const mode = modeMerged(
      { mode: source.mode, rights: rightsOf(source.rights) },
      { mode: live.mode, rights: source.rights && (await volume.rights(path)) },
    );
    if (mode === live.mode) return await this.watch({ path, mode: mode | source.mode }, above);
    const idle: RestoreStep = { ...blank, path, type: "directory", action: "UNCHANGED", seen: "directory" };
    const change = { kind: "MAKE_DIRECTORY", keepsDirectory: true, mode } as const;
    const noteOf = (text: string) =>
      `It ${source === UNKNOWN_PARENT ? text.replace(MORE_OPEN, UNKNOWN_SOURCE) : text}.`;
    if (path === this.target) {
      await this.closings.set(path, { ...idle, note: noteOf(TARGET_STAYS_OPEN) });
      return above;
    }
    // The round puts it before the files, whatever the mode leaves to the owner.
    const step: RestoreStep = { ...idle, action: "RESTORED", change, round: -1, note: noteOf(NARROWED) };
    const isOwn = live.owner?.uid === volumeUser().uid || hasCapability("FOWNER");
    const rights = await volume.rights(path);
    const losesSetgid = rights?.setgid && !keepsSetgid({ mode: 0o2000, gid: rights.owner.gid });
    if (!isOwn || losesSetgid || !intents.allows(step)) return { ...above, obstacle: path };
    await this.closings.set(path, step);
    return { closed: [...above.closed, { path, mode }] };
  }

  /** For a directory that needs no closing now: makes a plan check that it still needs none. */
  private async watch(directory: ClosedDirectory, above: Way): Promise<Way> {
    const mode = directory.mode | ((await this.modes.get(directory.path)) ?? 0);
    if (!this.parts.isDryRun || directory.path === this.target || !(~mode & SHOWING_BITS)) return above;
    return { closed: [...above.closed, { ...directory, mode }] };
  }
}
