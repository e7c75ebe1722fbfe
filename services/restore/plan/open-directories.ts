import { yieldIfDue } from "../../model/async/event-loop.js";
import { chained, type Items, mapped } from "../../model/async/sequences.js";
import { MORE_OPEN, modeMerged, NARROWED, TARGET_STAYS_OPEN } from "../../model/attributes/directory-access.js";
import { type FilePath, parentOf } from "../../model/paths/path.js";
import type { FoundDirectories } from "../../past/found-directories.js";
import { rightsOf } from "../../past/stored-rights.js";
import { hasCapability } from "../../volume/capabilities.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";
import { volumeUser } from "../../volume/user.js";
import type { Volume } from "../../volume/volume.js";
import type { RestoreIntents } from "../intents.js";
import { blank, failed, left, type RestoreStep } from "../step.js";
import type { Parent } from "./layout.js";

interface Parts {
  readonly volume: Pick<Volume, "rights">;
  readonly directories: FoundDirectories;
  readonly intents: RestoreIntents;
  readonly spill: Spill;
}

/**
 * An import, or a restore to another path, may put private files into a directory that exists and is more open than
 * their own. This adds the step that closes such a directory first, or else leaves the files out.
 */
export class OpenDirectories {
  /** For each examined directory, the directory at or above it that cannot be closed; "" for none. */
  private readonly obstacles: SpillMap<FilePath, string>;
  private readonly closings: SpillMap<FilePath, RestoreStep>;

  constructor(
    private readonly parts: Parts,
    private readonly target: FilePath | "",
    /** The rights of the source of a directory at the target; undefined if they are not known. */
    private readonly sourceOf: (directory: FilePath) => Promise<Parent | undefined>,
  ) {
    this.obstacles = parts.spill.map();
    this.closings = parts.spill.map();
  }

  async applyTo(wanted: Items<RestoreStep>, stop: AbortSignal): Promise<Items<RestoreStep>> {
    const { directories, spill } = this.parts;
    if (!(await directories.isThere(this.target))) return wanted;
    using refused = spill.map<FilePath, RestoreStep>();
    for await (const step of wanted) {
      stop.throwIfAborted();
      await yieldIfDue();
      const instead = await this.refusalOf(step).catch((error: unknown) => failed(step, error));
      if (instead) await refused.set(step.path, instead);
    }
    if (refused.size + this.closings.size === 0) return wanted;
    const others = mapped(wanted, async (step) => {
      if (step.action === "UNCHANGED" && (await this.closings.has(step.path))) return undefined;
      return (await refused.get(step.path)) ?? step;
    });
    const closings = mapped(this.closings, ([, step]) => step);
    return await spill.listOf(chained<RestoreStep>(closings, others));
  }

  private async refusalOf(step: RestoreStep): Promise<RestoreStep | undefined> {
    const obstacle = step.change && step.action !== "DELETED" && (await this.above(step.path));
    if (!obstacle) return undefined;
    return left(step, `${obstacle} ${MORE_OPEN}, and the job may not close it. Close it, and repeat.`);
  }

  private async above(path: FilePath): Promise<string> {
    const parent = parentOf(path) as FilePath | "";
    if (parent === "" || parent.length < this.target.length) return "";
    const known = await this.obstacles.get(parent);
    if (known !== undefined) return known;
    const obstacle = (await this.above(parent)) || ((await this.close(parent)) ? "" : parent);
    await this.obstacles.set(parent, obstacle);
    return obstacle;
  }

  /** Plans to close the directory if that is needed. Returns false if the service or the caller may not. */
  private async close(path: FilePath): Promise<boolean> {
    const { volume, directories, intents } = this.parts;
    const live = await directories.at(path);
    const source = live?.type === "directory" ? await this.sourceOf(path) : undefined;
    if (!live || source?.mode === undefined) return true;
    const mode = modeMerged(
      { mode: source.mode, rights: rightsOf(source.rights) },
      { mode: live.mode, rights: source.rights && (await volume.rights(path)) },
    );
    if (mode === live.mode) return true;
    const idle: RestoreStep = { ...blank, path, type: "directory", action: "UNCHANGED", seen: "directory" };
    const change = { kind: "MAKE_DIRECTORY", keepsDirectory: true, mode } as const;
    const step: RestoreStep =
      path === this.target
        ? { ...idle, note: `It ${TARGET_STAYS_OPEN}.` }
        : { ...idle, action: "RESTORED", change, note: `It ${NARROWED}.` };
    const isOwn = live.owner?.uid === volumeUser().uid || hasCapability("FOWNER");
    if (step.change && !(isOwn && intents.allows(step))) return false;
    await this.closings.set(path, step);
    return true;
  }
}
