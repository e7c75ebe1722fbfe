import { Throttle } from "../history/packs/throttle.js";
import { andMore } from "../monitoring/incidents/incident.js";
import type { MirrorDependencies } from "./dependencies.js";
import type { ShipperNote } from "./duty.js";
import { MirrorVerification, type RepairActions, type Share } from "./verification.js";

const GIB = 2 ** 30;
/** The most bytes that one scrub begins to read. Downloads from S3 cost money, and its servers scrub by themselves. */
const BYTES_MAX = { directory: 256 * GIB, s3: 4 * GIB };
/** Each file counts as at least this large, which bounds the requests, too. */
const FILE_BYTES_MIN = 256 * 1024;
/** After a failure of the mirror, the scrub waits this long, or `verifyMs` if that is shorter. */
const RETRY_MS = 3_600_000;

type Progress = Pick<ShipperNote, "scrubMs" | "scrubbedKey">;

export interface ScrubListener {
  /** The shipper publishes the progress, so that the next shipper goes on from there. */
  advanced(progress: Progress): void;
  harmed(what: string): void;
}

/**
 * Finds bit rot in the mirror, which changes neither size nor time of a file. Once in `verifyMs`, it reads a share of
 * the newest state's files back, in the order of their keys and beginning where the last scrub has stopped.
 */
export class Scrub {
  private retryMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly dependencies: MirrorDependencies,
    private readonly listener: ScrubListener,
    private readonly bytesMax = BYTES_MAX[dependencies.store.url.startsWith("s3:") ? "s3" : "directory"],
  ) {}

  isDue({ sinceMs, scrubMs = sinceMs }: ShipperNote): boolean {
    const { verifyMs } = this.dependencies.limits;
    return verifyMs > 0 && performance.now() >= this.retryMs && Math.abs(Date.now() - scrubMs) >= verifyMs;
  }

  async run(afterKey: string, repairs: RepairActions, signal: AbortSignal): Promise<void> {
    const { dependencies, listener } = this;
    const { limits, reader } = dependencies;
    const throttle = new Throttle(limits.verifyBytesPerSecond, signal);
    const damaged: string[] = [];
    let leftBytes = this.bytesMax;
    let reading: string | undefined;
    let isCut = false;
    const share: Share = {
      takes: (key, sizeBytes) => {
        if (key <= afterKey) return false;
        if (reading) listener.advanced({ scrubbedKey: reading });
        isCut = leftBytes <= 0;
        if (isCut) return false;
        reading = key;
        leftBytes -= Math.max(sizeBytes, FILE_BYTES_MIN);
        return true;
      },
      read: (sizeBytes) => throttle.spend(sizeBytes),
    };
    try {
      const verification = new MirrorVerification(dependencies, repairs, signal, share);
      for await (const event of verification.run(await reader.names(signal), false))
        if ("finding" in event) damaged.push(event.finding.message);
      listener.advanced({ scrubMs: Date.now(), scrubbedKey: isCut ? reading : undefined });
    } catch (error) {
      if (!signal.aborted) this.retryMs = performance.now() + Math.min(RETRY_MS, limits.verifyMs);
      throw error;
    } finally {
      if (damaged[0]) listener.harmed(`does not read back: ${damaged[0].replace(/\.$/, "")}${andMore(damaged.length)}`);
    }
  }
}
