import type { Manifest } from "../../history/manifest/manifest.js";
import { rootRightsIn } from "../../history/manifest/root-rights.js";
import { withMode } from "../../model/attributes/acl.js";
import { CLOSED_MODE, isNoWider, UNKNOWN_RIGHTS } from "../../model/attributes/directory-access.js";
import type { FilePath } from "../../model/paths/path.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import type { RebuildReport } from "./report.js";

const OWN_BITS = 0o700;
const octal = (mode: number): string => mode.toString(8).padStart(4, "0");

/**
 * Gives the root of a rebuilt volume its recorded rights, or closes it if the history is too old to have them. That
 * precedes the first live file, which they may protect. The owner keeps full access, and stays the same unless it is
 * root: the operator has made the directory for the user of the replicas.
 */
export async function giveRootRights(volume: Volume, manifest: Manifest, report: RebuildReport): Promise<void> {
  const now = (await volume.accessOf(""))!;
  const recorded = rootRightsIn(manifest);
  const mode = (recorded?.mode ?? CLOSED_MODE) | OWN_BITS;
  const { rights } = recorded ?? now;
  const owner = { uid: now.rights.owner.uid || rights.owner.uid, gid: rights.owner.gid };
  const wanted = { ...rights, owner, xattrs: now.rights.xattrs, acl: withMode(rights.acl, mode) };
  const isGiven = await succeeded(volume.giveRights("" as FilePath, mode, wanted), ["EPERM", "EACCES"]);
  if (isGiven && !recorded) report.say(`closed: "." ${UNKNOWN_RIGHTS}`);
  if (!isGiven && !isNoWider(now.mode, mode))
    report.lose(`the rights of ".": this user may not change its mode from ${octal(now.mode)} to ${octal(mode)}`);
}
