import type { IncarnationId } from "../model/operation.js";
import { statMember } from "../storage/journal/members.js";
import { FORMAT_VERSION } from "../storage/protocol/format.js";
import { identityOf } from "../storage/protocol/incarnation.js";
import { membersLeft } from "../storage/recovery/living-replica.js";
import type { Host } from "../volume/process.js";
import type { Volume } from "../volume/volume.js";

/** The registered replicas of earlier formats. */
export interface OldReplicaSurvey {
  /** Describes those that have written a heartbeat while they were watched, and are not silent. */
  readonly running: readonly string[];
  /** Those without a heartbeat for `deadMs`. Such a replica may only be frozen. */
  readonly silent: readonly IncarnationId[];
  /** Those whose processes have certainly ended. */
  readonly ended: readonly IncarnationId[];
  /** Whether all are silent or have ended. */
  readonly haveStopped: boolean;
}

/** Watches the heartbeats of the replicas that write an earlier format. */
export class OldReplicas {
  private readonly beats = new Map<IncarnationId, { beatNs: bigint; seenMs: number; isFirst: boolean }>();

  constructor(
    private readonly volume: Volume,
    private readonly host: Host,
    private readonly deadMs: number,
  ) {}

  async survey(): Promise<OldReplicaSurvey> {
    const { volume, beats } = this;
    const survey = {
      running: [] as string[],
      silent: [] as IncarnationId[],
      ended: [] as IncarnationId[],
      haveStopped: true,
    };
    for (const id of await membersLeft(volume)) {
      // This opens the file, so that a network file system refreshes its attributes for the stat.
      const identity = await identityOf(volume, id);
      if (identity?.format === FORMAT_VERSION) continue;
      const isOfEarlierBoot = volume.kind === "local" && identity?.bootId !== volume.bootId;
      if (identity && (isOfEarlierBoot || this.host.isProvenDead(identity))) {
        survey.ended.push(id);
        continue;
      }
      const nowMs = performance.now();
      const beatNs = (await statMember(volume, id))?.mtimeNs;
      if (beatNs === undefined) continue;
      const before = beats.get(id);
      const beat = before?.beatNs === beatNs ? before : { beatNs, seenMs: performance.now(), isFirst: !before };
      beats.set(id, beat);
      if (nowMs - beat.seenMs >= this.deadMs) survey.silent.push(id);
      else {
        survey.haveStopped = false;
        if (!beat.isFirst) survey.running.push(identity ? `${id} (process ${identity.pid} on ${identity.host})` : id);
      }
    }
    return survey;
  }
}
