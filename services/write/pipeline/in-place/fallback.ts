import { SingleFlight } from "../../../model/async/serial.js";
import type { Intent } from "../../../model/operation-request.js";
import { Warnings } from "../../../model/warnings.js";
import { toClientError } from "../../../storage/protocol/client-error.js";
import type { Contents } from "../contents.js";
import type { Finished } from "../pipeline.js";
import type { Submit } from "../submit.js";
import { type Obstacle, OtherWayError, RULE_READS } from "./other-way.js";

/** From this attempt on, an append that has met an obstacle replaces the file, whatever has happened to it since. */
const ATTEMPTS_MAX = 4;
/** How long a refusal of the volume's feature is remembered. Asking reads the file of each replica. */
const REFUSED_MS = 1_000;

interface Feature {
  isOn(): boolean;
  /** False if the volume cannot get the feature now. */
  enable(): Promise<boolean>;
}

/** Wraps `submit`, so that an append replaces its file where in place is not safe, and its receipt says why. */
export function withFallback(submit: Submit, feature: Feature, contents: Contents | undefined): Submit {
  const enabling = new SingleFlight<boolean>();
  let refusedMs = Number.NEGATIVE_INFINITY;

  async function obstacleOf(intent: Intent): Promise<Obstacle | undefined> {
    if (contents?.rulesOf(intent)?.needsOldBytes) return { reason: RULE_READS };
    if (feature.isOn()) return undefined;
    if (performance.now() >= refusedMs + REFUSED_MS) {
      if (await enabling.run(feature.enable)) return undefined;
      refusedMs = performance.now();
    }
    return { reason: "a replica of version 0.5.0 or older runs, or the volume's format is not upgraded yet" };
  }

  const append: Submit = async (wanted, onBegin) => {
    const asked = wanted.intents[0] as Intent;
    const { inPlace: _, ...plain } = { ...asked, isLog: true as const };
    let obstacle = await obstacleOf(asked).catch((error: unknown) => Promise.reject(toClientError(error)));
    for (let attempt = 1; ; attempt++)
      try {
        // One replacement ends most obstacles. So of many appends that have met the same one, only the first replaces.
        const intent = obstacle
          ? { ...plain, replacesOnly: attempt < ATTEMPTS_MAX ? obstacle.last : undefined }
          : asked;
        return explained(await submit({ ...wanted, intents: [intent] }, onBegin), obstacle);
      } catch (error) {
        if (!(error instanceof OtherWayError)) throw error;
        obstacle = error.obstacle;
      }
  };
  return (wanted, onBegin) => (wanted.intents[0]?.inPlace && !wanted.validateOnly ? append : submit)(wanted, onBegin);
}

function explained({ receipt, timings }: Finished, obstacle: Obstacle | undefined): Finished {
  const change = receipt.record?.changes[0];
  const inPlace = receipt.inPlace ?? (change?.inPlace !== undefined || change?.backupRevision === 0);
  const warnings = new Warnings();
  const { reason = "another program has changed it during the append" } = obstacle ?? {};
  if (!inPlace && !receipt.replayed)
    warnings.add(`${change?.path} was replaced, because ${reason}. A program that has the file open must open it anew`);
  return { receipt: { ...receipt, inPlace, warnings }, timings };
}
