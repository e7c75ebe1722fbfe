import type { Reserve } from "../../volume/reserve.js";
import { isFull, orFromReserve } from "../../volume/spending.js";
import type { Submission, Submit } from "./submit.js";

const isFreeing = ({ intents }: Submission): boolean =>
  intents.length > 0 && intents.every(({ kind }) => kind === "DELETE" || kind === "REMOVE_DIRECTORY");

/** Lets deletes use the reserve of a full volume, and keeps all other changes out of its room (I20). */
export const withReserve =
  (reserve: Reserve, submit: Submit): Submit =>
  async (wanted, onBegin) => {
    if (isFreeing(wanted)) return await orFromReserve(() => submit(wanted, onBegin));
    const admission = wanted.validateOnly ? undefined : reserve.admission();
    if (admission) await admission;
    try {
      return await submit(wanted, onBegin);
    } catch (error) {
      if (isFull(error)) reserve.doubt();
      throw error;
    }
  };
