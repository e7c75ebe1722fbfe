import { byText, yieldIfDue } from "../../model/async/event-loop.js";
import { type Items, mapped } from "../../model/async/sequences.js";
import { inodeOfHardLink, storedHardLinkId } from "../../model/hard-link.js";
import type { FilePath } from "../../model/paths/path.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import type { Spill, SpillList, SpillMap } from "../../volume/spill/spill.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreJob } from "../job.js";
import type { RestoreStep, StepChange } from "../step.js";

/** A path that should be one of several hard links to a file. */
interface Name {
  readonly path: FilePath;
  /** Identifies the live file, if the path already has the right content. */
  readonly liveId?: string | undefined;
  /** The change that would rewrite the path; undefined if the path must not be changed. */
  readonly change?: StepChange | undefined;
}

/** `id` identifies the file that the path linked to at the restore point. */
type FileName = Name & { readonly id: string };

/**
 * Restores hard links. It groups the paths of a restore plan that were links to the same file. One path of each group
 * is already correct, or is restored as usual. Later steps link the other paths to that one.
 */
export class HardLinks {
  /** The paths that already have the right content. `applyTo` adds those that the plan restores. */
  private readonly names: SpillList<FileName>;
  /**
   * The paths that the restore intends to rewrite. The planner may still drop their steps, so they are added to `names`
   * only in `applyTo`, which sees the remaining steps.
   */
  private readonly changing: SpillMap<FilePath, FileName>;
  /**
   * Maps each hard-linked live file to the one past file that it may stand for. Suppose that `a` and `b` were separate
   * files with equal content, and are hard links of one inode now. Only one may keep that inode; the other must be
   * rewritten.
   */
  private readonly claims: SpillMap<string, string>;

  constructor(private readonly spill: Spill) {
    this.names = spill.list(byFile);
    this.changing = spill.map();
    this.claims = spill.map();
  }

  /** Assigns a live file to the past file `id`. False if it already represents a different one. */
  async claim(liveId: string, id: string): Promise<boolean> {
    return ((await this.claims.update(liveId, (first = id) => first)) ?? id) === id;
  }

  async add(id: string, name: Name): Promise<void> {
    await (name.liveId === undefined
      ? this.changing.set(name.path, { ...name, id })
      : this.names.push({ ...name, id }));
  }

  /**
   * For each file, finds one of its hard links that is still intact, so that the restored paths can be linked to it. An
   * undo needs this search, since it otherwise visits only the changed paths.
   */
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

  /** Returns `steps` with the linking changes. Call it once, after all `add`s. The result reads `steps` lazily. */
  async applyTo(steps: Items<RestoreStep>): Promise<Items<RestoreStep>> {
    using names = this.names;
    using changing = this.changing;
    for await (const { path, change } of changing.size > 0 ? steps : []) {
      const name = change && (await changing.get(path));
      if (name) await names.push(name);
    }
    const changes = await this.spill.map<FilePath, StepChange>().setAll(linkingChanges(names));
    if (changes.size === 0) return steps;
    return mapped(steps, async (step): Promise<RestoreStep> => {
      const change = step.change || step.action === "UNCHANGED" ? await changes.get(step.path) : undefined;
      return change ? { ...step, action: "RESTORED", change } : step;
    });
  }
}

/**
 * The sort order of a file's paths. The others are linked to the first. Rank 0 is a correct live file that has hard
 * links, 1 is any other correct live file, and 2 is a path to restore. Rank 0 goes first because that file may have
 * links outside the restore, which replacing it would break.
 */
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
