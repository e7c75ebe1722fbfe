/** The rights of the volume's root. It has no revisions, so the manifest holds them. */
import { asHint } from "../../model/async/hint.js";
import type { DirectoryAccess } from "../../model/attributes/directory-access.js";
import { decodeParents, encodeParents } from "../../storage/journal/stored-parents.js";
import type { Volume } from "../../volume/volume.js";
import type { Manifest } from "./manifest.js";

/** `manifest` with the rights that the root has now. If they cannot be read, it keeps those that it has. */
export async function withRootRights(volume: Pick<Volume, "accessOf">, manifest: Manifest): Promise<Manifest> {
  const bytes = encodeParents([await asHint(volume.accessOf(""))]);
  return bytes ? { ...manifest, root: Buffer.from(bytes).toString("base64") } : manifest;
}

/** Undefined for a manifest of an earlier format. */
export const rootRightsIn = ({ root }: Manifest): DirectoryAccess | undefined =>
  decodeParents(Buffer.from(root ?? "", "base64"))[0];
