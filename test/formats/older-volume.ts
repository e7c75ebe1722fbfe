import { FORMAT_VERSION, openFormat } from "../../services/storage/protocol/format.js";
import { PosixVolume } from "../../services/volume/posix.js";

/** Makes a directory a volume without features, as 0.6.0 and before began a local one. Returns `root`. */
export async function olderVolume(root: string): Promise<string> {
  const volume = await PosixVolume.open(root, "local", () => undefined);
  try {
    await openFormat(volume, FORMAT_VERSION, []);
    return root;
  } finally {
    await volume.close();
  }
}
