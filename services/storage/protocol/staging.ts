/**
 * Each operation prepares its change under a temporary name, its staged name, in the staging directory of its
 * incarnation (one run of a replica process). The layout "flat" puts the name directly into that directory, and
 * "spread" into a subdirectory.
 *
 * Network volumes use "spread": the kernel serializes changes within a directory, and each change waits for the server.
 * An operation never changes its layout. Other replicas try both names, so they need not know which is used.
 */
import { DrainingError } from "../../errors/index.js";
import { type IncarnationId, isRedo, type OperationId, partsOf } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import { codeOf, succeeded, type Volume } from "../../volume/volume.js";
import { settleFenced } from "./fenced.js";
import { fencedName, SPREAD, spreadDirectoryOf, stagedName, stagingOf } from "./names.js";
import { fencePayloads } from "./payloads.js";

export type StagingLayout = "flat" | "spread";

export const layoutOf = ({ kind }: Volume): StagingLayout => (kind === "network" ? "spread" : "flat");

const LAYOUTS: readonly StagingLayout[] = ["flat", "spread"];

export function stagedNameIn(layout: StagingLayout, operation: OperationId): string {
  return layout === "flat" ? stagedName(operation) : `${spreadDirectoryOf(operation)}/${operation}`;
}

/** The directories that a layout has inside the staging directory of an incarnation. */
export const innerDirectories = (layout: StagingLayout, incarnation: IncarnationId): string[] =>
  Array.from({ length: layout === "flat" ? 0 : SPREAD }, (_, at) => `${stagingOf(incarnation)}/${at}`);

/** Whether an entry of a staging directory is one of `innerDirectories`. */
export const isInnerDirectory = (name: string): boolean => /^\d+$/.test(name);

/** Whether an operation of any replica is staged: neither stopped nor committed. */
export async function isStaged(volume: Volume, operation: OperationId): Promise<boolean> {
  for (const layout of LAYOUTS) if (await volume.isThere(volume.control(stagedNameIn(layout, operation)))) return true;
  return false;
}

/**
 * Keeps an operation of any replica from committing, by renaming its staged name into `fenced/`. Does nothing if the
 * staged name is gone.
 */
export async function fenceStaged(volume: Volume, operation: OperationId): Promise<void> {
  const fenced = volume.control(fencedName(operation));
  for (const layout of LAYOUTS)
    if (await succeeded(volume.rename(volume.control(stagedNameIn(layout, operation)), fenced), ["ENOENT"])) break;
  // The redo of an append in place writes from a payload, which no rename stops.
  if (isRedo(operation) && (await volume.stat(fenced))?.type === "directory")
    await fencePayloads(volume, fencedName(operation));
}

/**
 * Maps ENOENT during staging to DrainingError. A missing staging directory means that this incarnation was declared
 * dead, and is about to exit.
 */
export const notStaged = (error: unknown): unknown => (codeOf(error) === "ENOENT" ? new DrainingError(error) : error);

/**
 * Derives the state of one of this replica's operations from its files. A commit renames the staged name to its target,
 * and an abort renames it into `fenced/`. So if neither name exists, the operation has normally committed.
 *
 * The exception is that this replica was declared dead, and another replica has cleaned up its files. That cleanup
 * removes the staging directory before the fenced names. So if the directory still exists after the other two checks,
 * the operation has committed. Otherwise its outcome is unknown.
 */
export async function stagedStateOf(
  volume: Volume,
  operation: OperationId,
  staged: string,
  record: OperationRecord | undefined,
  isSelfFenced = false,
): Promise<"STAGED" | "STOPPED" | "COMMITTED" | "UNKNOWN"> {
  if (await volume.isThere(volume.control(staged))) return "STAGED";
  const fenced = await settleFenced(volume, operation, async () => record, { isAtRest: isSelfFenced || !record });
  if (fenced) return fenced;
  const staging = volume.control(stagingOf(partsOf(operation).incarnation));
  return (await volume.isThere(staging)) ? "COMMITTED" : "UNKNOWN";
}
