import { hash } from "node:crypto";
import { BATCH } from "../model/async/batches.js";
import { batchesOf, eachOf } from "../model/async/each.js";
import { chained, type Items, mapped } from "../model/async/sequences.js";
import type { FilePath } from "../model/paths/path.js";
import { hasCapability } from "../volume/capabilities.js";
import type { Spill, SpillMap } from "../volume/spill/spill.js";
import { volumeUser } from "../volume/user.js";
import { LAST_ROUND } from "./privacy/directory-steps.js";
import type { StepExecutor } from "./run/step-executor.js";
import { waveOf } from "./run/waves.js";
import { itemOf, left, type RestoreStep } from "./step.js";

const LIST_AND_ENTER = 0o500;
/**
 * The start of the range of step numbers that `Reopening` uses. Each step of a restore needs a unique number for its
 * request id, and normally uses its position in the restore plan. `Reopening` runs steps before the plan is stored, so
 * it numbers them by this constant plus a hash of the path. No plan is long enough to collide with those numbers.
 */
const POSITION_MIN = 2 ** 48;

export const REOPENED =
  "The service may not look into it, so a dry run cannot list what is below. The restore gives it its mode first.";

/**
 * Whether changing `mode` to `wanted` lets the service list and enter a directory that it owns but cannot access now.
 */
export const reopens = (mode: number, uid: number | undefined, wanted: number): boolean =>
  !hasCapability("DAC_OVERRIDE") &&
  uid === volumeUser().uid &&
  (mode & LIST_AND_ENTER) !== LIST_AND_ENTER &&
  (wanted & LIST_AND_ENTER) === LIST_AND_ENTER;

/**
 * For a dry run: replaces the listing error of an inaccessible directory with a note, if the real job would first
 * restore that directory's mode.
 */
export async function withoutListingErrors(spill: Spill, steps: Items<RestoreStep>): Promise<Items<RestoreStep>> {
  const closed = await spill.setOf(steps, ({ path, change }) => (change?.reopens ? [path] : []));
  if (closed.size === 0) return steps;
  return mapped(steps, async (step) =>
    step.error && (await closed.has(step.path)) ? left({ ...step, error: undefined }, REOPENED) : step,
  );
}

/**
 * Restores the modes of directories that the service cannot enter, as after `chmod -R 644`. The planner cannot see
 * their contents, so this runs before the plan is stored, one directory level per round.
 */
export class Reopening {
  private readonly results: SpillMap<FilePath, RestoreStep>;

  constructor(
    private readonly executor: StepExecutor,
    private readonly signal: AbortSignal,
    private readonly spill: Spill,
  ) {
    this.results = spill.map();
  }

  /** Runs the steps that make a directory accessible. Returns false if all of them were tried before. */
  async run(steps: Items<RestoreStep>): Promise<boolean> {
    using closed = this.spill.list<RestoreStep>();
    for await (const step of steps)
      if (step.change?.reopens && !(await this.results.has(step.path))) await closed.push(step);
    const open = async (step: RestoreStep) => {
      const position = POSITION_MIN + hash("sha256", step.path, "buffer").readUIntBE(0, 6);
      await this.results.set(
        step.path,
        await this.executor.carryOut({ ...step, note: undefined }, position, this.signal),
      );
    };
    for await (const batch of batchesOf(closed, BATCH)) await eachOf(batch, BATCH, open);
    return closed.length > 0;
  }

  /**
   * Returns the plan `steps` without the work that `run` has already done. If that was all that a directory needed, the
   * restore reports its outcome. The plan of a dry run has no step for a directory below an inaccessible one, and at
   * most reports it as LEFT. Its step in `newest`, the plan that was made last, is then added in place of that report.
   */
  async applyTo(steps: Items<RestoreStep>, newest: Items<RestoreStep>): Promise<Items<RestoreStep>> {
    if (this.results.size === 0) return steps;
    const planned = await this.spill.setOf(steps, ({ path, type }) => (type === "directory" ? [path] : []));
    const afterwards = async (step: RestoreStep): Promise<RestoreStep | undefined> => {
      const result = step.type === "directory" && (await this.results.get(step.path));
      if (!result || (step.change && !step.change.reopens)) return step;
      return step.serves ? undefined : itemOf(result);
    };
    const added = mapped(newest, async (step) => {
      const isNew = step.type === "directory" && (await this.results.has(step.path)) && !(await planned.has(step.path));
      return isNew ? await afterwards(step) : undefined;
    });
    const updated = mapped(steps, async (step) => {
      const isReport = step.action === "LEFT" && (await this.results.has(step.path)) && !(await planned.has(step.path));
      return isReport ? undefined : await afterwards(step);
    });
    const isLast = ({ round }: RestoreStep): boolean => round === LAST_ROUND;
    const all = chained<RestoreStep>(added, updated);
    const openings = await this.spill.listOf(
      mapped(all, (step) => (isLast(step) ? step : undefined)),
      (one, other) => waveOf(one) - waveOf(other),
    );
    return chained<RestoreStep>(
      mapped(all, (step) => (isLast(step) ? undefined : step)),
      openings,
    );
  }
}
