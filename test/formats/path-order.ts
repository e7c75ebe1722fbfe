import { ulid } from "ulid";
import { Manifests } from "../../services/history/manifest/manifests.js";
import { Packs } from "../../services/history/packs/packs.js";
import { Archive } from "../../services/history/store/archive.js";
import { type IncarnationId, operationId } from "../../services/model/operation.js";
import { beginFeature } from "../../services/old-formats/features.js";
import { PosixVolume } from "../../services/volume/posix.js";

/** Gives a volume with a manifest the feature `path-order`, however few paths it has. */
export async function beginPathOrder(root: string): Promise<void> {
  const volume = await PosixVolume.open(root, "local", () => undefined);
  try {
    const manifests = new Manifests(volume, () => operationId(ulid() as IncarnationId, 1));
    await beginFeature({ volume, archive: new Archive(manifests, new Packs(volume)) }, "pathOrder", "This test");
  } finally {
    await volume.close();
  }
}
