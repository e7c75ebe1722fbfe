import { forEachInSlices, mapInSlices, setInSlices, yieldIfDue } from "../model/event-loop.js";
import { inodeOfHardLink, storedHardLinkId } from "../model/hard-link.js";
import type { FilePath } from "../model/path.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import type { RestoreDependencies } from "./dependencies.js";
import type { Job } from "./job.js";
import type { Step, StepChange } from "./step.js";

/** A path that is to be one of several names of a file. */
interface Name {
  readonly path: FilePath;
  /** Set when it holds the right content already: which live file that is. */
  readonly liveId?: string | undefined;
  /** What would write it again; undefined if it must stay. */
  readonly change?: StepChange | undefined;
}

/**
 * Finds the names of one file among the paths of a plan. One of them is right already, or is restored as usual. The others
 * come in a later wave, and become hard links of it.
 */
export class HardLinks {
  /** By `hardLinkId`. */
  private readonly files = new Map<string, Name[]>();
  /** By the id of a live file with several names: the id of the one file of the point that it may stay. */
  private readonly claims = new Map<string, string>();

  /** False if the live file stands for another file of the point already. */
  claim(liveId: string, id: string): boolean {
    if (!this.claims.has(liveId)) this.claims.set(liveId, id);
    return this.claims.get(liveId) === id;
  }

  add(id: string, name: Name): void {
    const names = this.files.get(id);
    if (names) names.push(name);
    else this.files.set(id, [name]);
  }

  /** For an undo, which meets only the paths that have changed: adds the names in its tree that have stayed as they were. */
  async addSurvivors(
    { archive, files, revisions, rights }: RestoreDependencies,
    job: Job,
    stop: AbortSignal,
  ): Promise<void> {
    const inodes = await setInSlices(this.files.keys(), (id) => [inodeOfHardLink(id)]);
    if (inodes.size === 0) return;
    const planned = await setInSlices(this.files.values(), (names) => names.map(({ path }) => path));
    await archive.refresh();
    for await (const { path, isLinked, inode } of archive.headsIn(job.request.tree ? job.request.path : "")) {
      stop.throwIfAborted();
      await yieldIfDue();
      if (!isLinked || !inodes.has(inode) || planned.has(path) || !rights.allows(job, "read", path)) continue;
      const { content, mtimeNs, revision } = (await revisions.head(path).catch(ignoreDamage))?.change ?? {};
      const id = content && storedHardLinkId(content, mtimeNs);
      if (!id || !this.files.has(id) || (await files.peekAnyway(path))?.revision !== revision) continue;
      this.add(id, { path, liveId: id });
      inodes.delete(inode);
    }
  }

  async applyTo(steps: readonly Step[]): Promise<readonly Step[]> {
    const changes = new Map<FilePath, StepChange>();
    const changed = await setInSlices(this.files.size > 0 ? steps : [], ({ path, change }) => (change ? [path] : []));
    await forEachInSlices(this.files.values(), (all) => {
      const names = all.filter(({ path, liveId }) => liveId !== undefined || changed.has(path));
      if (names.length < 2) return;
      const first = firstOf(names);
      for (const { path, liveId, change } of names)
        if (change && (liveId === undefined || liveId !== first.liveId))
          changes.set(path, { ...change, hardLink: path === first.path ? {} : { of: first.path } });
    });
    if (changes.size === 0) return steps;
    return await mapInSlices(steps, (step): Step => {
      const change = step.change || step.action === "UNCHANGED" ? changes.get(step.path) : undefined;
      return change ? { ...step, action: "RESTORED", change } : step;
    });
  }
}

/** A live file that has other names comes first, since some of them may lie outside of the plan. */
function firstOf(names: readonly Name[]): Name {
  const rankOf = ({ path, liveId }: Name): number => (liveId === undefined ? 2 : Number(liveId === path));
  return names.reduce((best, each) =>
    rankOf(each) < rankOf(best) || (rankOf(each) === rankOf(best) && each.path < best.path) ? each : best,
  );
}
