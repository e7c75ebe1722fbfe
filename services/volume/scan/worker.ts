/** A thread of `ThreadScanner`. Tinypool calls the default export for each job. */
import { Tinypool } from "tinypool";
import { assertOwnBuild } from "../../model/build.js";
import type { FilePath } from "../../model/paths/path.js";
import { unknownKind } from "../../model/unknown-kind.js";
import type { ProbeRequest } from "./scanner.js";
import { Arena, digestEntries, listDirectories, probeEntries, stats } from "./sync-scan.js";

export type ScanJob =
  | { readonly to: "list"; readonly root: number; readonly paths: readonly string[]; readonly entriesMax: number }
  | {
      readonly to: "digests";
      readonly root: number;
      readonly paths: readonly FilePath[];
      readonly sizes: readonly number[];
    }
  | { readonly to: "stats"; readonly root: number; readonly directory: string; readonly names: readonly string[] }
  | {
      readonly to: "probe";
      readonly root: number;
      readonly wanted: readonly ProbeRequest[];
      readonly settledNs: bigint;
    };

// Turn off stack traces on this thread. No caller sees them, and capturing one costs several times as much as the
// failed system call.
Error.stackTraceLimit = 0;

const DIGEST_BYTES = 32;

export default function run(job: ScanJob): unknown {
  assertOwnBuild();
  if (job.to === "list") return listDirectories(job.root, job.paths, job.entriesMax);
  if (job.to === "digests") return digestEntries(job.root, job.paths, job.sizes);
  if (job.to === "stats") return stats(job.root, job.directory, job.names);
  if (job.to !== "probe") return unknownKind(job, "to");
  const keptOf = ({ sizeBytes, bytesMax }: ProbeRequest): number => (sizeBytes <= bytesMax ? sizeBytes : 0);
  const arena = new Arena(job.wanted.reduce((sum, each) => sum + keptOf(each) + DIGEST_BYTES, 0));
  const probed = probeEntries(job.root, job.wanted, job.settledNs, arena);
  return Tinypool.move({ [Tinypool.transferableSymbol]: arena.buffers, [Tinypool.valueSymbol]: probed } as never);
}
