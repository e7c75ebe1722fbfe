import { OpenForWritingError, SafeOperationError, VolumeUnavailableError } from "../../../errors/index.js";
import { pause } from "../../../model/async/waiting.js";
import type { Intent } from "../../../model/operation-request.js";
import { Warnings } from "../../../model/warnings.js";
import { codeOf } from "../../../volume/volume.js";
import type { Contents } from "../contents.js";
import type { Finished } from "../pipeline.js";
import type { Submit } from "../submit.js";
import { type Obstacle, OtherWayError, RULE_READS } from "./other-way.js";
import { isLoneAppend } from "./writers.js";

/** An append that has met an obstacle in this many files replaces whichever file is there. */
const OBSTACLES_MAX = 3;
const ATTEMPTS_MAX = 16;
/** The pauses after which an append begins again that may have failed by a rotation. */
const ROTATION_PAUSES_MS = [0, 10, 100];

/**
 * Wraps `submit`, so that an append in place replaces its file where in place is not safe, and its receipt says why. A
 * plain append goes in place where a replacement is not safe (writers.ts), or is forbidden by the append-only flag.
 */
export function withFallback(submit: Submit, contents: Contents | undefined): Submit {
  const append: Submit = async (wanted, onBegin) => {
    const asked = wanted.intents[0] as Intent;
    const { inPlace: _, ...plain } = asked;
    let obstacle: Obstacle | undefined = contents?.rulesOf(asked)?.needsOldBytes ? { reason: RULE_READS } : undefined;
    const pausesMs = [...ROTATION_PAUSES_MS];
    let damagedRevision: number | undefined;
    for (let attempt = 0, obstacles = 0; attempt < ATTEMPTS_MAX; attempt++)
      try {
        // One replacement ends most obstacles. So of many appends that have met the same one, only the first replaces.
        const intent = obstacle
          ? {
              ...plain,
              obstacle: obstacle.reason,
              replacesOnly: obstacles < OBSTACLES_MAX ? obstacle.inode : undefined,
            }
          : { ...asked, damagedRevision };
        return explained(await submit({ ...wanted, intents: [intent] }, onBegin), obstacle);
      } catch (error) {
        if (error instanceof OtherWayError) {
          ({ obstacle, damagedRevision } = error);
          if (obstacle?.inode) obstacles += 1;
          continue;
        }
        // The obstacle of one file may have gone while the append waited for its writers.
        const mayBeOver = error instanceof OpenForWritingError && obstacle?.inode !== undefined && obstacles < 2;
        if (mayBeOver) obstacle = undefined;
        const pauseMs = mayBeOver || mayHaveMetRotation(error) ? pausesMs.shift() : undefined;
        if (pauseMs === undefined || !(await pause(pauseMs, wanted.signal))) throw error;
      }
    throw new VolumeUnavailableError(undefined, `Other writers keep removing and creating ${asked.path}.`);
  };
  const plainAppend: Submit = async (wanted, onBegin) => {
    try {
      const finished = await submit(wanted, onBegin);
      // The first call of a repeated request may have gone in place.
      return finished.receipt.record?.changes[0]?.inPlace ? explained(finished, undefined) : finished;
    } catch (error) {
      if (!(error instanceof OtherWayError || isRefusedBy(["EPERM"], error))) throw error;
      return await append({ ...wanted, intents: [{ ...(wanted.intents[0] as Intent), inPlace: true }] }, onBegin);
    }
  };
  return (wanted, onBegin) => {
    if (wanted.validateOnly || !isLoneAppend(wanted)) return submit(wanted, onBegin);
    return (wanted.intents[0]?.inPlace ? append : plainAppend)(wanted, onBegin);
  };
}

/** The file may vanish while it is backed up, and logrotate makes a new log private before it sets its rights. */
const mayHaveMetRotation = (error: unknown): boolean => isRefusedBy(["ENOENT", "ESTALE", "EACCES"], error);

const isRefusedBy = (codes: readonly string[], error: unknown): boolean =>
  error instanceof SafeOperationError && error.outcome === "NOT_COMMITTED" && codes.includes(codeOf(error.cause) ?? "");

function explained({ receipt, timings }: Finished, obstacle: Obstacle | undefined): Finished {
  const change = receipt.record?.changes[0];
  const inPlace = change?.inPlace !== undefined || change?.backupRevision === 0;
  const warnings = new Warnings();
  if (obstacle && !inPlace && !receipt.replayed)
    warnings.add(
      `${change?.path} was replaced, because ${obstacle.reason}. A program that has the file open must open it anew`,
    );
  return { receipt: { ...receipt, inPlace, warnings }, timings };
}
