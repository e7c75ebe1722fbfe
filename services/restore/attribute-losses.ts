import { hasExtendedAttributes, lacksAttributes } from "../model/attributes/file-metadata.js";
import { NO_XATTRS, sameSystemXattrs } from "../model/attributes/xattrs.js";
import type { Receipt } from "../model/receipt.js";
import { rightsOf } from "../past/stored-rights.js";
import type { Volume } from "../volume/volume.js";
import { type RestoreStep, unowned } from "./step.js";

/**
 * Returns the completed restore step, with `isUnowned` or `isStripped` set if the restored entry did not get its owner
 * or all of its attributes.
 */
export async function withLosses(
  volume: Pick<Volume, "rights">,
  step: RestoreStep,
  receipt: Receipt,
): Promise<RestoreStep> {
  // A file that has lost its group may have got a narrower mode than planned.
  const given =
    step.isOpened && step.type === "file" && receipt.modesWidened === 0 ? { ...step, isOpened: false } : step;
  const done = receipt.unowned?.has(step.path) ? unowned(given) : given;
  const isStripped = receipt.stripped?.has(step.path) || (await hasOtherAttributes(volume, step));
  return isStripped ? { ...done, isStripped: true } : done;
}

/**
 * Whether a restored directory lacks some of its wanted attributes. The result of the commit (`Receipt`) cannot tell,
 * because some attributes are set only after the commit. So they are read back from disk.
 */
async function hasOtherAttributes(volume: Pick<Volume, "rights">, { path, change }: RestoreStep): Promise<boolean> {
  const wanted = rightsOf(change?.rights);
  if (!wanted || !(change?.keepsDirectory || hasExtendedAttributes(wanted))) return false;
  // Ignore errors: the step has already succeeded, even if the directory has been removed since.
  const found = await volume.rights(path).catch(() => undefined);
  if (!found) return false;
  const { systemXattrs = NO_XATTRS } = found;
  return lacksAttributes(found, wanted) || !sameSystemXattrs(systemXattrs, wanted.systemXattrs ?? systemXattrs);
}
