/** Jobs and results as they are sent between threads. They are tuples, because property names are slow to clone. */
import type { OperationId } from "../../../model/operation.js";
import type { FilePath } from "../../../model/paths/path.js";
import type { PackedAccess } from "../../../volume/packed-access.js";
import type { PackedInspected, PackedStat } from "../../../volume/stat.js";
import type { Published } from "./jobs.js";

export type SentPrefill = readonly [
  place: number | Uint8Array,
  sizeBytes: number,
  mode: number,
  mtimeNs: bigint,
  uid: number | undefined,
  gid: number | undefined,
];

export type SentLive = readonly [directory: number, name: string];

/** A serialized error. `losesData` marks a failed write-back or close, after which the process must exit (I10). */
export type SentError = readonly [code: string, message: string, losesData: boolean];

export type SentEntered = readonly [
  files: readonly (number | undefined)[],
  batons: readonly (readonly [epoch: number, last: OperationId])[],
  probes: readonly (readonly [
    directory: number | undefined,
    stat: PackedStat | undefined,
    isChangeable: boolean,
    inheritsNothing: boolean,
    filled: PackedInspected | undefined,
    isNoDump: boolean | undefined,
    parents: PackedAccess | undefined,
    sha256: string | undefined,
  ])[],
  isStillStaged: boolean,
  error: SentError | undefined,
];

export type SentPublished = readonly [
  reached: Published["reached"],
  stats: readonly PackedStat[],
  written: readonly (readonly [path: FilePath, held: number])[],
  changed: FilePath | undefined,
  error: SentError | undefined,
];
