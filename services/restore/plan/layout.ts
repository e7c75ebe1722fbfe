import { AlreadyExistsError, PathNotPlainError } from "../../errors/index.js";
import { BATCH } from "../../model/async/batches.js";
import { batchesOf, eachOf } from "../../model/async/each.js";
import { forEachInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import type { Items } from "../../model/async/sequences.js";
import { CLOSED_MODE, UNKNOWN_RIGHTS } from "../../model/attributes/directory-access.js";
import { ancestorsOf, type FilePath, parentOf } from "../../model/paths/path.js";
import { FoundDirectories } from "../../past/found-directories.js";
import { isLeftOut } from "../../read/query/listing.js";
import type { Spill, SpillList, SpillMap } from "../../volume/spill/spill.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreIntents } from "../intents.js";
import { directorySteps } from "../privacy/directory-steps.js";
import { waveOf } from "../run/waves.js";
import { blank, failed, isFileState, left, type RestoreStep, type StepChange } from "../step.js";

export const NOT_EMPTY = "it holds entries that stay";
const OTHER_TYPE = "move it away, or restore with --delete-extra, which replaces an entry of another type";
/** The parents of this many steps are prefetched together. */
const LOOK_AHEAD = 1_000;

/** How a kind of job treats entries that are in its way, and missing parents. */
export interface LayoutRules {
  /** Whether a file or link may replace a directory, and a directory may replace a file or link. */
  readonly mayReplace: boolean;
  /**
   * Set only for an undo, whose steps each record the revision that they go back to. A later undo treats the revisions
   * after that one as reverted. This returns the revision to record with an auxiliary step at `path`: the
   * path's newest, so that none counts as reverted.
   */
  clearedAt?(path: FilePath): Promise<number>;
  /** Whether this empty directory must be kept, even though that prevents the removal of its parent. */
  mustStay?(directory: FilePath): Promise<boolean>;
  /**
   * The mode and rights for a missing parent directory. If undefined, the parent gets no step of its own, and is
   * created implicitly with its first entry. A parent that had rights which are unknown gets `UNKNOWN_PARENT`.
   */
  parentOf?(directory: FilePath): Promise<Parent | undefined>;
}

export type Parent = Pick<StepChange, "mode" | "rights"> & {
  readonly mtimeNs?: bigint | undefined;
  /** A warning for the user, which the job reports as a path that was left. */
  readonly warning?: string;
  /** Says that the last entry at the path has narrowed the mode. */
  readonly note?: string | undefined;
};

export const UNKNOWN_PARENT: Parent = { mode: CLOSED_MODE, warning: `It ${UNKNOWN_RIGHTS}.` };

/**
 * A restore plans each path separately. This class makes those steps work together as a tree: it adds steps that remove
 * entries in the way and that create missing parents. It also marks the steps that cannot succeed, so that a dry run
 * reports the same failures as a real run.
 */
export class TreeLayout {
  /** The type that a path has after the steps so far; "" for nothing. */
  private readonly types: SpillMap<FilePath, string>;
  private readonly steps: SpillList<RestoreStep>;
  /** The prefetched results of `rules.parentOf` for the missing parents of the current batch. */
  private readonly parents = new Map<FilePath, Parent>();

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly spill: Spill,
    private readonly intents: RestoreIntents,
    private readonly rules: LayoutRules,
    private readonly directories = new FoundDirectories(dependencies),
  ) {
    this.types = spill.map();
    this.steps = spill.list(byWave);
  }

  /**
   * Returns all steps in execution order, sorted by wave (a set of steps that may run concurrently). Call it only once.
   */
  async arrange(wanted: Items<RestoreStep>, stop: AbortSignal): Promise<SpillList<RestoreStep>> {
    using _types = this.types;
    using sorted = await this.spill.listOf(wanted, byWave);
    for await (const batch of batchesOf(sorted, LOOK_AHEAD)) {
      stop.throwIfAborted();
      await this.prefetch(batch);
      for (const step of batch) {
        await yieldIfDue();
        for (const each of await this.fit(step).catch((error: unknown) => [failed(step, error)])) await this.add(each);
      }
    }
    return this.steps;
  }

  private async add(step: RestoreStep): Promise<void> {
    await this.steps.push(step);
    if (step.change) await this.types.set(step.path, step.action === "DELETED" ? "" : step.type);
  }

  /** Stats the parents of new entries in parallel, because `fit` handles the steps sequentially. */
  private async prefetch(wanted: readonly RestoreStep[]): Promise<void> {
    this.parents.clear();
    const over = new Set<FilePath>();
    await forEachInSlices(wanted, ({ path, change, seen }) => {
      if (change && seen === "" && !over.has(parentOf(path) as FilePath))
        for (const at of ancestorsOf(path)) over.add(at);
    });
    // A directory with a MAKE_DIRECTORY step of its own needs no prefetch, because the step already has its rights. If
    // that step turns out to be impossible, `withParents` looks the rights up itself.
    await forEachInSlices(wanted, ({ path, change }) => change?.kind === "MAKE_DIRECTORY" && over.delete(path));
    const probe = async (path: FilePath): Promise<void> => {
      if ((await this.types.has(path)) || (await this.directories.at(path))) return;
      this.parents.set(path, (await this.rules.parentOf?.(path)) ?? {});
    };
    // Ignore errors: the step that needs the parent repeats the lookup, and reports them.
    await eachOf(over, BATCH, (path) => probe(path).catch(() => undefined));
  }

  private async fit(step: RestoreStep): Promise<RestoreStep[]> {
    const { path, change, seen } = step;
    this.intents.permit(step);
    if (!change || change.kind === "DELETE") return [step];
    if (change.keepsDirectory)
      return await directorySteps(this.dependencies.volume, { ...step, change }, await this.rules.clearedAt?.(path));
    if (change.kind === "REMOVE_DIRECTORY") {
      using inner = this.spill.list<RestoreStep>();
      if (!(await this.findEmpty(path, inner))) return [left(step, NOT_EMPTY)];
      for await (const each of inner) await this.add({ ...each, round: step.round });
      return [step];
    }
    if (seen === "")
      return (await this.types.get(parentOf(path) as FilePath)) === "directory" ? [step] : await this.withParents(step);
    return step.type !== "directory" && isFileState(seen) ? [{ ...step, replaces: true }] : await this.replacing(step);
  }

  /** The steps for a path that holds an entry of another type. */
  private async replacing(step: RestoreStep): Promise<RestoreStep[]> {
    const { path, seen = "" } = step;
    const { mayReplace } = this.rules;
    if (isFileState(seen)) {
      if (!mayReplace) throw new AlreadyExistsError({ path }, OTHER_TYPE);
      const clearing = { ...(await this.clearing(path, seen, path)), seenHardLinkId: step.seenHardLinkId };
      return [clearing, { ...step, seen: "", replaces: true }];
    }
    if (seen !== "directory" || !mayReplace)
      throw new PathNotPlainError({ path, what: seen }, seen === "directory" ? OTHER_TYPE : undefined);
    using inner = this.spill.list<RestoreStep>();
    if (await this.findEmpty(path, inner)) {
      const clearing = await this.clearing(path, seen, path);
      for await (const each of inner) await this.add(each);
      return [clearing, { ...step, seen: "", replaces: true }];
    }
    if (step.change?.undoTo !== undefined) return [left(step, NOT_EMPTY)];
    throw new PathNotPlainError({ path, what: "directory with entries that stay" });
  }

  /**
   * Adds to `steps` the removal of the empty directories below `directory`. Returns false if any other entry would
   * remain.
   */
  private async findEmpty(directory: FilePath, steps: SpillList<RestoreStep>, serves = directory): Promise<boolean> {
    for await (const entry of this.dependencies.listing.entriesBelow(directory, false, new Uint8Array())) {
      if (isLeftOut(entry)) return false;
      const type = await this.typeOf(entry.path);
      // A directory that an earlier step removes has been searched for that step.
      if (type === "") continue;
      if (type !== "directory" || (await this.rules.mustStay?.(entry.path))) return false;
      await steps.push(await this.clearing(entry.path, type, serves));
      if (!(await this.findEmpty(entry.path, steps, serves))) return false;
    }
    return true;
  }

  private async clearing(path: FilePath, seen: string, serves: FilePath): Promise<RestoreStep> {
    const [type, kind] =
      seen === "directory" ? (["directory", "REMOVE_DIRECTORY"] as const) : (["file", "DELETE"] as const);
    const change = { kind, undoTo: await this.rules.clearedAt?.(path) };
    const step: RestoreStep = { ...blank, path, type, action: "DELETED", seen, change, serves };
    this.intents.permit(step);
    return step;
  }

  private async withParents(step: RestoreStep): Promise<RestoreStep[]> {
    const serves = step.path;
    let makesParent = false;
    const steps: RestoreStep[] = [];
    for (const path of ancestorsOf(serves).reverse()) {
      const type = (await this.types.get(path)) ?? (await this.directories.at(path))?.type ?? "";
      await this.types.set(path, type);
      if (type === "directory") continue;
      if (type !== "")
        throw new PathNotPlainError({ path: serves, what: type === "symlink" ? type : "not-a-directory" }, OTHER_TYPE);
      const { mode, rights, mtimeNs, warning, note } =
        this.parents.get(path) ?? (await this.rules.parentOf?.(path)) ?? {};
      const change = { kind: "MAKE_DIRECTORY" as const, mode, rights, mtimeNs: mtimeNs?.toString() };
      if (mode !== undefined)
        steps.push({
          ...blank,
          path,
          type: "directory",
          action: "RESTORED",
          seen: "",
          change,
          serves,
          ...(note && { note, isNarrowed: true }),
        });
      if (warning) steps.push({ ...blank, path, type: "directory", action: "LEFT", note: warning });
      makesParent = mode === undefined;
      await this.types.set(path, "directory");
    }
    return [...steps, makesParent ? { ...step, makesParent } : step];
  }

  private async typeOf(path: FilePath): Promise<string> {
    const type = (await this.types.get(path)) ?? (await this.dependencies.files.peekAnyway(path))?.type ?? "";
    await this.types.set(path, type);
    return type;
  }
}

const byWave = (one: RestoreStep, other: RestoreStep): number => waveOf(one) - waveOf(other);
