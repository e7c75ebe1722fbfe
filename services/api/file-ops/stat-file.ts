import { PathNotFoundError } from "../../errors/index.js";
import type { ApiDependencies } from "../dependencies.js";
import { linkWarning, type PathResolution, resolve } from "../deployed/resolution.js";
import { canonicalDirectory, checkVolume } from "../grpc/fields.js";
import { toFileInfo } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";

export const statFile =
  (on: ApiDependencies): Handler<"statFile"> =>
  async ({ volume, path, verify, resolve: query }, context) => {
    const { volumeName, files } = on.mutations;
    checkVolume(volume, volumeName);
    if (query) {
      const resolution = await resolve(on, canonicalDirectory(path), query.point, context);
      return { resolution: resolution ? toResolution(resolution) : {} };
    }
    const found = await files.stat(canonicalDirectory(path));
    const info = verify ? await files.verified(found) : found;
    if (!info) throw new PathNotFoundError({ path });
    const shown = info.type === "directory" ? await files.attributesOfDirectory(info) : found;
    const { xattrs, plainMode, selinuxType } = shown ?? {};
    return { file: toFileInfo(volumeName, { xattrs, plainMode, selinuxType, ...info }) };
  };

const toResolution = (resolution: PathResolution) => ({
  linkPath: resolution.link,
  linkTarget: resolution.target,
  currentRelease: BigInt(resolution.current ?? 0),
  releasePath: resolution.path ?? "",
  linkWarning: linkWarning(resolution),
});
