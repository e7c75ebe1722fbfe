/** A job closes a directory before all its other steps, and opens it after them. */
import {
  type DirectoryAccess,
  interimOf,
  openedText,
  sameAccess,
  withDirectoryMode,
} from "../../model/attributes/directory-access.js";
import { rightsOf, storedRights } from "../../past/stored-rights.js";
import { volumeUser } from "../../volume/user.js";
import type { Volume } from "../../volume/volume.js";
import type { RestoreStep, StepChange } from "../step.js";

export const FIRST_ROUND = -1;
/** Later than the rounds in which an undo takes moves back. */
export const LAST_ROUND = 1_000_000;

/** What `change` will make of the directory. Only root can give it another owner. */
export function accessAfter(change: StepChange, live: DirectoryAccess): DirectoryAccess {
  const rights = rightsOf(change.rights) ?? live.rights;
  const uid = volumeUser().uid === 0 ? rights.owner.uid : live.rights.owner.uid;
  return withDirectoryMode(
    { mode: live.mode, rights: { ...rights, owner: { ...rights.owner, uid } } },
    change.mode ?? live.mode,
  );
}

/**
 * The steps that give an existing directory the permissions of `step`. Unless it only closes the directory, it comes
 * last. An auxiliary step then comes first, which shuts out all who will be, and gives the owner the rights that the
 * service needs there. `undoTo` is that step's.
 */
export async function directorySteps(
  volume: Pick<Volume, "accessOf">,
  step: RestoreStep & { readonly change: StepChange },
  undoTo: number | undefined,
): Promise<RestoreStep[]> {
  const live = await volume.accessOf(step.path);
  if (!live) return [step];
  const wanted = accessAfter(step.change, live);
  const opened = openedText(live, wanted);
  const named = opened
    ? { ...step, isOpened: true, note: [step.note, `It ${opened}.`].filter(Boolean).join(" ") }
    : step;
  const interim = interimOf(live, wanted);
  if (sameAccess(interim, wanted)) return [{ ...named, round: FIRST_ROUND }];
  const { reopens: _, ...change } = step.change;
  const last = { ...named, change, round: LAST_ROUND };
  if (sameAccess(interim, live)) return [last];
  const closing = { ...step.change, mode: interim.mode, rights: storedRights(interim.rights), undoTo };
  return [{ ...step, serves: step.path, change: closing, round: FIRST_ROUND }, last];
}
