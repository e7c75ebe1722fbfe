import { SingleFlight } from "../../model/async/serial.js";
import type { Intent } from "../../model/operation-request.js";
import type { Reclaimer } from "../../volume/reserve/reclaimer.js";
import type { Reserve } from "../../volume/reserve/reserve.js";
import { isFull, orFromReserve } from "../../volume/reserve/reserve-use.js";
import type { Submission, Submit } from "./submit.js";

const isRemoval = ({ kind }: Pick<Intent, "kind">): boolean => kind === "DELETE" || kind === "REMOVE_DIRECTORY";

export const isFreeing = ({ intents, large }: Pick<Submission, "intents" | "large">): boolean =>
  large
    ? large.intents.every(isRemoval) && (large.wholes ?? []).every(({ action }) => action === "delete")
    : intents.length > 0 && intents.every(isRemoval);

/**
 * Wraps `submit` so that only deletes may use the reserve, the space that is set aside to keep a full volume usable
 * (I20). A delete needs space for its journal record, so many deletes can use up the reserve. In that case `compact` is
 * called to free space, and the delete is retried once.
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

/** Wraps `submit` so that a change which meets a full volume is repeated after unwanted bytes were removed. */
export const withReclaiming =
  (reclaimer: Reclaimer, submit: Submit): Submit =>
  (wanted, onBegin) => {
    if (wanted.validateOnly || isFreeing(wanted)) return submit(wanted, onBegin);
    // A failed operation has consumed the file of its upload, so that one needs its room before it begins.
    const uploads = wanted.intents.flatMap(({ source }) => (source?.from === "upload" ? source.sizeBytes : []));
    const run = () => reclaimer.repeating(() => submit(wanted, onBegin), uploads.length === 0, wanted.signal);
    if (uploads.length === 0) return run();
    const sizeBytes = uploads.reduce((sum, each) => sum + each);
    return reclaimer.expect(sizeBytes, wanted.signal).then(run);
  };
