import { hash } from "node:crypto";
import { BATCH } from "../model/batches.js";
import { batchesOf, eachOf } from "../model/each.js";
import type { FilePath } from "../model/path.js";
import { type Items, mapped } from "../model/sequences.js";
import { hasCapability } from "../volume/capabilities.js";
import type { Spill, SpillMap } from "../volume/spill/spill.js";
import { volumeUser } from "../volume/user.js";
import type { Restoring } from "./restoring.js";
import { itemOf, left, type Step } from "./step.js";

const LIST_AND_ENTER = 0o500;
/** The request ids of these steps have a number that no place in a plan reaches. */
const POSITION_MIN = 2 ** 48;

export const REOPENED =
  "The service may not look into it, so a dry run cannot list what is below. The restore gives it its mode first.";

/** Whether the mode `wanted` lets the service into a directory of its own user that `mode` has closed. */
export const reopens = (mode: number, uid: number | undefined, wanted: number): boolean =>
  !hasCapability("DAC_OVERRIDE") &&
  uid === volumeUser().uid &&
  (mode & LIST_AND_ENTER) !== LIST_AND_ENTER &&
  (wanted & LIST_AND_ENTER) === LIST_AND_ENTER;

/** A directory that the job will open is no failure of its dry run, although it could not be listed. */
export async function withoutListingErrors(spill: Spill, steps: Items<Step>): Promise<Items<Step>> {
  const closed = await spill.setOf(steps, ({ path, change }) => (change?.reopens ? [path] : []));
  if (closed.size === 0) return steps;
  return mapped(steps, async (step) =>
    step.error && (await closed.has(step.path)) ? left({ ...step, error: undefined }, REOPENED) : step,
  );
}

/**
 * Gives closed directories their modes back, as after `chmod -R 644`. No plan sees what is in them, so this comes
 * before the plan counts, one level at a time.
 */
export class Reopening {
  private readonly results: SpillMap<FilePath, Step>;

  constructor(
    private readonly restoring: Restoring,
    private readonly signal: AbortSignal,
    private readonly spill: Spill,
  ) {
    this.results = spill.map();
  }

  /** Carries out those of `steps` that open a directory. False if there was none that it had not tried. */
  async run(steps: Items<Step>): Promise<boolean> {
    using closed = this.spill.list<Step>();
    for await (const step of steps)
      if (step.change?.reopens && !(await this.results.has(step.path))) await closed.push(step);
    const open = async (step: Step) => {
      const position = POSITION_MIN + hash("sha256", step.path, "buffer").readUIntBE(0, 6);
      await this.results.set(
        step.path,
        await this.restoring.carryOut({ ...step, note: undefined }, position, this.signal),
      );
    };
    for await (const batch of batchesOf(closed, BATCH)) await eachOf(batch, BATCH, open);
    return closed.length > 0;
  }

  /** `steps`, in which those directories have their results and need no further change. */
  applyTo(steps: Items<Step>): Items<Step> {
    if (this.results.size === 0) return steps;
    return mapped(steps, async (step) => {
      const result = step.type === "directory" && (await this.results.get(step.path));
      return result ? itemOf(result) : step;
    });
  }
}
