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
 * Lets deletes use the reserve of a full volume, and keeps all other changes out of its room (I20). `compact` frees what
 * earlier deletes have taken for their batons and records.
 */
export function withReserve(reserve: Reserve, submit: Submit, compact: () => Promise<void>): Submit {
  const compacting = new SingleFlight();
  const free: Submit = async (wanted, onBegin) => {
    const attempt = () => orFromReserve(() => submit(wanted, onBegin));
    try {
      return await attempt();
    } catch (error) {
      if (!isFull(error) || !reserve.isShort) throw error;
      // The caller learns of a lack of room from the second attempt, and the background run reports any other failure.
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
