import type { Intent } from "../../model/operation-request.js";
import { SingleFlight } from "../../model/serial.js";
import type { Reserve } from "../../volume/reserve.js";
import { isFull, orFromReserve } from "../../volume/reserve-use.js";
import type { Submission, Submit } from "./submit.js";

const isRemoval = ({ kind }: Pick<Intent, "kind">): boolean => kind === "DELETE" || kind === "REMOVE_DIRECTORY";

export const isFreeing = ({ intents, large }: Pick<Submission, "intents" | "large">): boolean =>
  large
    ? large.intents.every(isRemoval) && (large.wholes ?? []).every(({ action }) => action === "delete")
    : intents.length > 0 && intents.every(isRemoval);

/**
 * Wraps `submit` so that deletes may use the reserved space of a full volume, and other changes may not (I20). Deletes
 * write metadata, too, and can exhaust the reserve. `compact` is then called to reclaim that space.
 */
export function withReserve(reserve: Reserve, submit: Submit, compact: () => Promise<void>): Submit {
  const compacting = new SingleFlight();
  const free: Submit = async (wanted, onBegin) => {
    const attempt = () => orFromReserve(() => submit(wanted, onBegin));
    try {
      return await attempt();
    } catch (error) {
      if (!isFull(error) || !reserve.isShort) throw error;
      // Errors are ignored: the second attempt reports a full volume, and background compaction reports any other
      // failure.
      await compacting.run(compact).catch(() => undefined);
      return await attempt();
    }
  };
  return async (wanted, onBegin) => {
    if (isFreeing(wanted)) return await free(wanted, onBegin);
    const admission = wanted.validateOnly ? undefined : reserve.admission();
    if (admission) await admission;
    try {
      return await submit(wanted, onBegin);
    } catch (error) {
      if (isFull(error)) reserve.doubt();
      throw error;
    }
  };
}
