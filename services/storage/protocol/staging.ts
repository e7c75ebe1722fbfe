/**
 * Where operations have their staged names. The kernel changes one name of a directory at a time, and on a network
 * volume each change waits for the server. So there an incarnation spreads its staged names over several directories.
 *
 * An operation has one of two names for its whole life. Other replicas try both, so they need not know its layout.
 */
import { DrainingError } from "../../errors/index.js";
import { type IncarnationId, type OperationId, partsOf } from "../../model/operation.js";
import { codeOf, succeeded, type Volume } from "../../volume/volume.js";
import { fencedName, stagedName, stagingOf } from "./names.js";

export type StagingLayout = "flat" | "spread";

/** Part of the storage format. */
const SPREAD = 16;
const LAYOUTS: readonly StagingLayout[] = ["flat", "spread"];

export function stagedNameIn(layout: StagingLayout, operation: OperationId): string {
  if (layout === "flat") return stagedName(operation);
  const { incarnation, sequence } = partsOf(operation);
  return `${stagingOf(incarnation)}/${sequence % SPREAD}/${operation}`;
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

/** Renames the staged name of an operation of any replica to its fenced name, if it is still there. */
export async function fenceStaged(volume: Volume, operation: OperationId): Promise<void> {
  const fenced = volume.control(fencedName(operation));
  for (const layout of LAYOUTS)
    if (await succeeded(volume.rename(volume.control(stagedNameIn(layout, operation)), fenced), ["ENOENT"])) return;
}

/**
 * Maps ENOENT during staging to DrainingError. A missing staging directory means that this incarnation was declared
 * dead, and is about to exit.
 */
export const notStaged = (error: unknown): unknown => (codeOf(error) === "ENOENT" ? new DrainingError(error) : error);

/**
 * Derives the state of one of this replica's operations from its files. The staging directory must be checked last:
 * only while it exists does the absence of both other names prove a commit.
 */
export async function stagedStateOf(
  volume: Volume,
  operation: OperationId,
  staged: string,
): Promise<"STAGED" | "STOPPED" | "COMMITTED" | "UNKNOWN"> {
  if (await volume.isThere(volume.control(staged))) return "STAGED";
  const fenced = await volume.stat(volume.control(fencedName(operation)));
  if (fenced) return fenced.type === "file" && fenced.links >= 2 ? "COMMITTED" : "STOPPED";
  const staging = volume.control(stagingOf(partsOf(operation).incarnation));
  return (await volume.isThere(staging)) ? "COMMITTED" : "UNKNOWN";
}
