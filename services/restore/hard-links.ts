import { byText, yieldIfDue } from "../model/event-loop.js";
import { inodeOfHardLink, storedHardLinkId } from "../model/hard-link.js";
import type { FilePath } from "../model/path.js";
import { type Items, mapped } from "../model/sequences.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import type { Spill, SpillList, SpillMap } from "../volume/spill/spill.js";
import type { RestoreDependencies } from "./dependencies.js";
import type { RestoreJob } from "./job.js";
import type { Step, StepChange } from "./step.js";

/** A path that is to be one of several names of a file. */
interface Name {
  readonly path: FilePath;
  /** Set when it holds the right content already: which live file that is. */
  readonly liveId?: string | undefined;
  /** What would write it again; undefined if it must stay. */
  readonly change?: StepChange | undefined;
}

/** With the `hardLinkId` of its file. */
type FileName = Name & { readonly id: string };

/**
 * Finds the names of one file among the paths of a plan. One of them is right already, or is restored as usual. The others
 * come in a later wave, and become hard links of it.
 */
export class HardLinks {
  /** The names that hold the right content, and from `applyTo` on also those that get it. */
  private readonly names: SpillList<FileName>;
  /** The names that need a change. They count only if the plan keeps their steps. */
  private readonly changing: SpillMap<FilePath, FileName>;
  /** By the id of a live file with several names: the id of the one file of the point that it may stay. */
  private readonly claims: SpillMap<string, string>;

  constructor(private readonly spill: Spill) {
    this.names = spill.list(byFile);
    this.changing = spill.map();
    this.claims = spill.map();
  }

  /** False if the live file stands for another file of the point already. */
  async claim(liveId: string, id: string): Promise<boolean> {
    return ((await this.claims.update(liveId, (first = id) => first)) ?? id) === id;
  }

  async add(id: string, name: Name): Promise<void> {
    await (name.liveId === undefined
      ? this.changing.set(name.path, { ...name, id })
      : this.names.push({ ...name, id }));
  }

  /** For an undo, which meets only the paths that have changed: adds the names in its tree that have stayed as they were. */
  async addSurvivors(
    { archive, files, revisions, rights }: RestoreDependencies,
    job: RestoreJob,
    stop: AbortSignal,
  ): Promise<void> {
    if (this.changing.size === 0) return;
    using ids = await this.spill.set<string>().setAll(mapped(this.changing, ([, { id }]) => [id, true] as const));
    using inodes = await this.spill.setOf(ids.keys(), (id) => [String(inodeOfHardLink(id))]);
    await archive.refresh();
    for await (const { path, isLinked, inode } of archive.headsIn(job.request.tree ? job.request.path : "")) {
      stop.throwIfAborted();
      await yieldIfDue();
      if (!isLinked || !(await inodes.has(String(inode))) || (await this.changing.has(path))) continue;
      if (!rights.allows(job, "read", path)) continue;
      const { content, mtimeNs, revision } = (await revisions.head(path).catch(ignoreDamage))?.change ?? {};
      const id = content && storedHardLinkId(content, mtimeNs);
      if (!id || !(await ids.has(id)) || (await files.peekAnyway(path))?.revision !== revision) continue;
      await this.add(id, { path, liveId: id });
      await inodes.delete(String(inode));
    }
  }

  /** Ends the search. The result reads `steps`. */
  async applyTo(steps: Items<Step>): Promise<Items<Step>> {
    using names = this.names;
    using changing = this.changing;
    for await (const { path, change } of changing.size > 0 ? steps : []) {
      const name = change && (await changing.get(path));
      if (name) await names.push(name);
    }
    const changes = await this.spill.map<FilePath, StepChange>().setAll(linkingChanges(names));
    if (changes.size === 0) return steps;
    return mapped(steps, async (step): Promise<Step> => {
      const change = step.change || step.action === "UNCHANGED" ? await changes.get(step.path) : undefined;
      return change ? { ...step, action: "RESTORED", change } : step;
    });
  }
}

/** A live file that has other names comes first, since some of them may lie outside of the plan. */
const rankOf = ({ path, liveId }: Name): number => (liveId === undefined ? 2 : Number(liveId === path));

const byFile = (one: FileName, other: FileName): number =>
  byText(one.id, other.id) || rankOf(one) - rankOf(other) || byText(one.path, other.path);

/** The changes that link the names of each file to its first one. */
async function* linkingChanges(names: Items<FileName>): AsyncGenerator<[FilePath, StepChange]> {
  let first: FileName | undefined;
  let others = 0;
  for await (const name of names) {
    if (name.id !== first?.id) {
      first = name;
      others = 0;
      continue;
    }
    if (++others === 1 && first.change && first.liveId === undefined)
      yield [first.path, { ...first.change, hardLink: {} }];
    if (name.change && (name.liveId === undefined || name.liveId !== first.liveId))
      yield [name.path, { ...name.change, hardLink: { of: first.path } }];
  }
}
