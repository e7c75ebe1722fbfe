import { nameAt, type ScheduleFile } from "../jobs/schedule-files.js";
import { isOutOfReach, type MirrorReader } from "./reader.js";
import { decodePart, PARTS, partNumberOf, type SchedulePart } from "./schedule-parts.js";
import type { MirrorState } from "./state.js";

/** Reads the capture schedules of a state. A part that is damaged, missing or archived goes to `onUnread`. */
export class MirroredSchedules {
  constructor(
    private readonly reader: MirrorReader,
    private readonly state: Pick<MirrorState, "schedules" | "scheduleParts">,
    private readonly onUnread: (part: SchedulePart, error: Error) => void = () => undefined,
  ) {}

  get count(): number {
    const { schedules, scheduleParts = [] } = this.state;
    return scheduleParts.reduce((sum, { count }) => sum + count, schedules.length);
  }

  async inPart(number: number, signal?: AbortSignal): Promise<ScheduleFile[]> {
    const { schedules, scheduleParts } = this.state;
    const part = scheduleParts?.find((each) => each.number === number);
    if (!part) return schedules.filter(({ place }) => partNumberOf(nameAt(place)) === number);
    try {
      return decodePart(await this.reader.unseal(part.key, signal));
    } catch (error) {
      if (!isOutOfReach(error)) throw error;
      this.onUnread(part, error);
      return [];
    }
  }

  /** Holds one part in memory at a time. */
  async *[Symbol.asyncIterator](): AsyncGenerator<ScheduleFile> {
    for (let number = 0; number < PARTS; number++) yield* await this.inPart(number);
  }
}
