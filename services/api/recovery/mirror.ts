import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { DrainingError, MirrorUnavailableError, OverloadedError } from "../../errors/index.js";
import { MirrorRefusedError } from "../../mirror/lineage.js";
import { type Mirror, mirrorProblemOf } from "../../mirror/mirror.js";
import { MirrorIncompleteError } from "../../mirror/shipper.js";
import type { MirrorCounts } from "../../mirror/verification.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkVolume } from "../grpc/fields.js";
import { toDuration } from "../grpc/messages.js";
import type { Services } from "../grpc/services.js";

/** The RPCs about the mirror. */
export const mirrorHandlers = (on: ApiDependencies): Services["recovery"] => ({
  getMirror: async ({ volume }) => ({ mirror: await statusOf(mirrorOf(on, volume)) }),

  async waitForMirror({ volume }, { signal }) {
    const mirror = mirrorOf(on, volume);
    await mirror.wait(signal).catch((error: unknown) => Promise.reject(toMirrorError(error, signal)));
    return { mirror: await statusOf(mirror) };
  },

  async *verifyMirror(request, { signal }) {
    const mirror = mirrorOf(on, request.volume);
    try {
      for await (const event of mirror.verify(request, signal))
        if ("finding" in event) yield { event: { case: "finding", value: event.finding } };
        else if ("progress" in event) yield { event: { case: "progress", value: toCounts(event.progress) } };
        else yield { event: { case: "summary", value: toCounts(event.summary) } };
    } catch (error) {
      throw toMirrorError(error, signal);
    }
  },

  async pruneMirror({ volume }, { signal, audit }) {
    const { states, files, sizeBytes } = await mirrorOf(on, volume)
      .prune(signal)
      .catch((error: unknown) => Promise.reject(toMirrorError(error, signal)));
    if (states + files === 0) audit?.changesNothing();
    return { statesRemoved: BigInt(states), filesRemoved: BigInt(files), bytesRemoved: BigInt(sizeBytes) };
  },
});

function mirrorOf({ mirror, volumeName }: ApiDependencies, volume: string): Mirror {
  checkVolume(volume, volumeName);
  if (!mirror) throw new MirrorUnavailableError("none", "This replica has no mirror. Set mirrorUrl on all replicas.");
  return mirror;
}

/** Maps a failure of the mirror to the error for its caller. */
function toMirrorError(error: unknown, signal: AbortSignal): unknown {
  if (signal.aborted || error instanceof DrainingError || error instanceof OverloadedError) return error;
  const cause =
    error instanceof MirrorRefusedError ? "refused" : error instanceof MirrorIncompleteError ? "damaged" : "failing";
  return new MirrorUnavailableError(cause, mirrorProblemOf(error));
}

async function statusOf(mirror: Mirror) {
  const { shipper, wholeMs, stateMs, lagMs, pendingBytes, problem, isRefused, expiryProblem } = await mirror.status();
  return {
    url: mirror.url,
    shipperIncarnation: shipper,
    ...(wholeMs !== undefined && { completeTime: timestampFromMs(wholeMs) }),
    ...(stateMs !== undefined && { stateTime: timestampFromMs(stateMs) }),
    lag: toDuration(lagMs),
    lagMax: toDuration(mirror.limits.mirrorMs),
    keep: toDuration(mirror.limits.mirrorKeepMs),
    bytesPending: BigInt(pendingBytes),
    problem: problem ?? "",
    refused: isRefused ?? false,
    expiryProblem: expiryProblem ?? "",
  };
}

const toCounts = ({ states, files, bytes, bytesTotal, repaired, damaged }: MirrorCounts) => ({
  states: BigInt(states),
  files: BigInt(files),
  bytes: BigInt(bytes),
  bytesTotal: BigInt(bytesTotal),
  repaired: BigInt(repaired),
  damaged: BigInt(damaged),
});
