import { type Access, type Audience, audienceOf } from "../../model/attributes/audience.js";
import { narrowedText } from "../../model/attributes/directory-access.js";
import type { TreeIntent } from "../../model/large-change.js";
import { type FilePath, parentOf } from "../../model/paths/path.js";
import { rightsOf } from "../../past/stored-rights.js";
import {
  hasNewUsers,
  type LiveAudiences,
  narrowingOf,
  type PlannedAccess,
  UNKNOWN_GID,
} from "../../read/query/live-audiences.js";
import { volumeUser } from "../../volume/user.js";
import type { RestoreIntents } from "../intents.js";
import type { RestoreKind } from "../kinds.js";
import type { RestoreStep, StepChange } from "../step.js";

/** An archive does not say who its users are on this volume, so an import compares only modes. */
export const byModeAlone = ({ mode }: Pick<Access, "mode">): Access => ({ mode, owner: { uid: 0, gid: 0 } });

/** The permissions that a step gives a directory. */
export function plannedAccessOf({ mode = 0o777, narrowedMode = mode, rights }: StepChange): Access {
  const { owner = { uid: volumeUser().uid, gid: UNKNOWN_GID }, acl } = rightsOf(rights) ?? {};
  return { mode: narrowedMode, owner, acl };
}

export const narrowed = (step: RestoreStep, wanted: number, given: number): RestoreStep => ({
  ...step,
  isNarrowed: true,
  isOpened: undefined,
  note: [step.note, `It ${narrowedText(wanted, given)}.`].filter(Boolean).join(" "),
});

/**
 * Narrows the mode of an entry that a job brings into a directory which is more open than that of its source. It looks at
 * the directories right before the step runs. So it also holds if the plan is old, or if a closing has failed.
 */
export class Arrivals {
  constructor(
    readonly live: LiveAudiences,
    private readonly intents: RestoreIntents,
    private readonly kind: RestoreKind,
  ) {}

  /** Returns `step`, or a copy with `narrowedMode`. */
  async guard(step: RestoreStep, planned?: PlannedAccess): Promise<RestoreStep> {
    const exposure = await this.exposureOf(step, planned);
    if (!exposure || !step.change) return step;
    const found = await this.entryOf(step, step.change);
    const entry = this.isByMode(step) ? byModeAlone(found) : found;
    const narrowedMode = narrowingOf(entry, step.type, exposure.above, exposure.known)?.mode;
    if (narrowedMode === undefined) return step;
    return narrowed({ ...step, change: { ...step.change, narrowedMode } }, entry.mode, narrowedMode);
  }

  /**
   * Narrows the `intents` of one transaction, whose steps have each directory before its entries. Returns the steps that
   * differ then.
   */
  async guardAll(
    steps: readonly RestoreStep[],
    intents: Map<FilePath, TreeIntent>,
  ): Promise<Map<RestoreStep, RestoreStep>> {
    const changed = new Map<RestoreStep, RestoreStep>();
    const made = new Map<FilePath, Access>();
    const planned = (path: FilePath) => made.get(path);
    /** The directories that admit no new user, each with the audiences of a source. */
    const safe = new Set<string>();
    for (const step of steps) {
      const intent = intents.get(step.path);
      if (!intent || !step.change) continue;
      const known = knownOf(step);
      const key = known && `${JSON.stringify(known)}${parentOf(step.path)}`;
      if (key && !safe.has(key) && !(await this.exposureOf(step, planned))) safe.add(key);
      const guarded = !key || safe.has(key) ? step : await this.guard(step, planned);
      if (intent.kind === "MAKE_DIRECTORY") made.set(step.path, plannedAccessOf(guarded.change as StepChange));
      if (guarded === step) continue;
      changed.set(step, guarded);
      intents.set(step.path, { ...intent, mode: guarded.change?.narrowedMode });
    }
    return changed;
  }

  /** Undefined unless a new user can reach the path. */
  private async exposureOf(step: RestoreStep, planned: PlannedAccess | undefined) {
    const known = knownOf(step);
    if (!known || step.type === "symlink") return undefined;
    const accesses = await this.live.accessesAbove(step.path, planned);
    const above = accesses.flatMap((each) => audienceOf(this.isByMode(step) ? byModeAlone(each) : each));
    return hasNewUsers(above, known) ? { above, known } : undefined;
  }

  private isByMode({ closedAbove }: RestoreStep): boolean {
    return !this.kind.readsHistory || closedAbove !== undefined;
  }

  private async entryOf({ path, sourceRevision }: RestoreStep, change: StepChange): Promise<Access> {
    const { from = path, operation } = change;
    const content = operation && (await this.intents.revision(from, sourceRevision, operation)).content;
    if (!content) return plannedAccessOf(change);
    return { ...content, mode: change.mode ?? content.mode };
  }
}

/** A plan of 0.8.0 names the closed directories of a source by their modes. */
const knownOf = ({ sourceAudiences, closedAbove }: RestoreStep): readonly Audience[] | undefined =>
  sourceAudiences ?? (closedAbove && [closedAbove.flatMap((each) => audienceOf(byModeAlone(each)))]);
