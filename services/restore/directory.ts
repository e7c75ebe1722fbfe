import { modeWithoutGroup } from "../model/attributes/acl-text.js";
import { hasDirectoryRights } from "../model/attributes/file-metadata.js";
import { withoutGroup } from "../model/attributes/lost-group.js";
import type { FileInfo } from "../model/file-info.js";
import { rightsOf } from "../past/stored-rights.js";
import { isGroupLost } from "../volume/capabilities.js";
import { volumeUser } from "../volume/user.js";
import type { Volume } from "../volume/volume.js";
import type { StepChange } from "./step.js";

/**
 * Whether a live directory has the wanted mode and rights (owner, ACLs and attributes). The owner and the group are
 * compared only as far as the service could restore them.
 */
export async function hasRights(
  volume: Pick<Volume, "rights">,
  live: FileInfo,
  wanted: Pick<StepChange, "mode" | "rights">,
): Promise<boolean> {
  const then = rightsOf(wanted.rights);
  const { mode } = wanted;
  if (mode === undefined || ![mode, modeWithoutGroup(mode)].includes(live.mode)) return false;
  const now = then && (await volume.rights(live.path));
  if (!then || !now) return mode === live.mode;
  if (isGroupLost(then.owner, now.owner)) {
    const allowed = withoutGroup({ ...then, mode, owner: now.owner, setgid: false });
    if (allowed.mode === live.mode && hasDirectoryRights(now, allowed)) return true;
  }
  const { uid } = volumeUser();
  const gid = now.owner.uid === uid && !isGroupLost(then.owner, now.owner) ? then.owner.gid : now.owner.gid;
  return mode === live.mode && hasDirectoryRights(now, uid === 0 ? then : { ...then, owner: { ...now.owner, gid } });
}
