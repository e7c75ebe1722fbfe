import { VolumeFullError } from "../../errors/index.js";
import { namingFailedRoot } from "../../errors/volume.js";
import { sizeText } from "../../model/size-text.js";
import { kindOf } from "../kinds.js";
import type { RestoreRequest } from "../request.js";

/** The space that a plan needs on the disk with the least headroom. */
export interface RestoreSpace {
  /** The peak space that the restore needs while it runs. */
  readonly neededBytes: number;
  readonly freeBytes: number;
  /** The space for saving the replaced files as new revisions. */
  readonly keptBytes: number;
  /** Set if these figures are for a separate disk that holds only the history. */
  readonly isHistoryRoot?: true;
  /** Set if the disk of the tree has too few inodes. */
  readonly inodes?: { readonly needed: number; readonly free: number };
}

export const fits = ({ neededBytes, freeBytes, inodes }: RestoreSpace): boolean => neededBytes <= freeBytes && !inodes;

/**
 * The error for a job that does not fit. `space` is undefined if the volume is too full even to store the job's plan.
 */
export function noSpaceForRestore(request: RestoreRequest, space?: RestoreSpace, cause?: unknown): VolumeFullError {
  if (space?.inodes) {
    const { needed, free } = space.inodes;
    const what = `The job needs ${needed} free inodes, and the volume has ${free}.`;
    return new VolumeFullError(undefined, what, {}, `free ${needed - free} inodes and try again`);
  }
  const { makeRoom, rescue } = request;
  const mayMakeRoom = !makeRoom && kindOf(request).mayMakeRoom;
  const metadata: Record<string, string> = mayMakeRoom ? { remedy: "make_room" } : {};
  const size = space ? ` (about ${sizeText(space.neededBytes - space.freeBytes)} or more)` : "";
  const saving = `restore with --make-room --save-to DIRECTORY, which moves what does not fit${size} to another disk, or `;
  const exact =
    rescue && makeRoom ? ", or give --delete-extra in place of --rescue, which may also drop newer files" : "";
  const adviceFor = (amount: string) => `${mayMakeRoom ? saving : ""}free ${amount} and try again${exact}`;
  if (!space)
    return new VolumeFullError(
      undefined,
      namingFailedRoot("The volume is full.", cause),
      metadata,
      adviceFor("some space"),
    );
  const { neededBytes, freeBytes, keptBytes } = space;
  const what = [
    `The job needs ${sizeText(neededBytes)} of free space${makeRoom ? " even after all that it may drop" : ""},`,
    `and the ${space.isHistoryRoot ? "history root" : "volume"} has ${sizeText(freeBytes)}.`,
    ...(keptBytes > 0 ? [`Keeping the files that it replaces takes ${sizeText(keptBytes)}.`] : []),
  ];
  return new VolumeFullError(undefined, what.join(" "), metadata, adviceFor(sizeText(neededBytes - freeBytes)));
}
