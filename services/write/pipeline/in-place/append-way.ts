import type { Intent } from "../../../model/operation-request.js";
import { Warnings } from "../../../model/warnings.js";
import type { Contents } from "../contents.js";
import type { Finished } from "../pipeline.js";
import { type Obstacle, RULE_READS } from "./restart-append.js";

/** An append that has met an obstacle in this many files replaces whichever file is there. */
const OBSTACLES_MAX = 3;

/** How the next attempt makes an append that is to go in place: with an `obstacle`, it replaces the file instead. */
export interface AppendWay {
  /** The append with `inPlace` set. */
  readonly asked: Intent;
  readonly obstacle: Obstacle | undefined;
  /** In how many files the append has met an obstacle. */
  readonly obstacles: number;
  /** A revision whose stored content is damaged, so that the live file is stored again first. */
  readonly damagedRevision?: number | undefined;
}

export function firstWayOf(intent: Intent, contents: Contents | undefined): AppendWay {
  const obstacle = contents?.rulesOf(intent)?.needsOldBytes ? { reason: RULE_READS } : undefined;
  return { asked: { ...intent, inPlace: true, disturbances: undefined }, obstacle, obstacles: 0 };
}

export function intentOfWay({ asked, obstacle, obstacles, damagedRevision }: AppendWay): Intent {
  if (!obstacle) return { ...asked, damagedRevision };
  const { inPlace: _, ...plain } = asked;
  // One replacement ends most obstacles. So of many appends that have met the same one, only the first replaces.
  return { ...plain, obstacle: obstacle.reason, replacesOnly: obstacles < OBSTACLES_MAX ? obstacle.inode : undefined };
}

/** Says in the receipt whether an append went in place, and why not. */
export function explained({ receipt, timings }: Finished, obstacle: Obstacle | undefined): Finished {
  const change = receipt.record?.changes[0];
  const inPlace = change?.inPlace !== undefined || change?.backupRevision === 0;
  const warnings = new Warnings(receipt.warnings?.stored);
  if (obstacle && !inPlace && !receipt.replayed)
    warnings.add(
      `${change?.path} was replaced, because ${obstacle.reason}. A program that has the file open must open it anew`,
    );
  return { receipt: { ...receipt, inPlace, warnings }, timings };
}
