import { eachOf } from "../model/async/each.js";
import type { FilePath } from "../model/paths/path.js";
import { succeeded, type Volume } from "../volume/volume.js";
import { isUnowned } from "../write/pipeline/rights.js";
import { linkAlike } from "../write/pipeline/staged-hard-link.js";
import type { StagedEntry } from "./staging.js";
import type { Unit } from "./survey.js";
import type { WorkDir } from "./target-directories.js";

const PARALLEL = 16;

/**
 * Replaces staged copies by the hard links that their intents ask for. A copy stays if the other file differs from it,
 * or cannot be linked. That file is a live one, or one that this transaction has staged for a path that sorts earlier.
 */
export class StagedHardLinks {
  /** The staged names of the files that later paths may link to. */
  private readonly names = new Map<FilePath, string>();

  constructor(
    private readonly volume: Volume,
    private readonly workDir: WorkDir,
    private readonly unowned: Set<FilePath>,
  ) {}

  /** Updates `entries`. Call it for each batch in the order of the paths. */
  async link(entries: Map<Unit, StagedEntry>): Promise<void> {
    const { volume, workDir, names } = this;
    const linking = [...entries].filter(([, { linkable }]) => linkable);
    for (const [{ intent }, { linkable }] of linking) if (!intent.hardLink?.of) names.set(intent.path, linkable!.name);
    await eachOf(linking, PARALLEL, async ([unit, copy]) => {
      const { path, hardLink: { of } = {} } = unit.intent;
      if (!of) return;
      const { name, wanted } = copy.linkable!;
      const staged = names.get(of);
      const trial = volume.control(`${workDir.home}/link.${workDir.nextName()}`);
      const linked = await linkAlike(volume, staged ? volume.control(staged) : of, trial, copy.content, wanted);
      if (!linked) return void (await succeeded(volume.unlink(trial), ["ENOENT"]));
      await volume.rename(trial, volume.control(name));
      const { inode, mtimeNs, owner } = linked.inspected.stat;
      if (!isUnowned(wanted.owner, owner)) this.unowned.delete(path);
      entries.set(unit, { ...copy, content: linked.content, inode, mtimeNs, ctimeNs: undefined });
    });
  }
}
