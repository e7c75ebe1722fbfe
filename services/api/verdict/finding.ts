import type { VerdictLevel, VerdictTopic } from "#gen/capture_service_pb.js";
import type { Incident } from "#gen/common_pb.js";
import { meaningOf } from "../../errors/index.js";
import { codeOf } from "../../volume/volume.js";

/** One reason of a verdict. */
export interface Finding {
  readonly topic: keyof typeof VerdictTopic;
  readonly level: keyof typeof VerdictLevel;
  readonly text: string;
  readonly path?: string;
  readonly alarm?: Incident;
  readonly closedAlarmId?: string;
  readonly needsSchedule?: boolean;
  /** Replaces the general answer of its level, if that is the level of the verdict. */
  readonly answer?: string;
}

/** A plain "none" could be false for a caller from which the service hides other trees. */
export const NONE_SEEN = "none that you may see";

export const counted = (count: number, noun: string): string =>
  `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

/**
 * For a part of a verdict that cannot be read, which then counts as not known. An error of the disk, its server or the
 * host says nothing about the tree, so it fails the call.
 */
export function unlessVolumeFails(error: unknown): undefined {
  if (["damaged", "disconnected", "exhausted"].includes(meaningOf(codeOf(error) ?? "") ?? "")) throw error;
  return undefined;
}
