import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkVolume } from "../grpc/fields.js";
import { toFileInfo } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";

export const statFile =
  ({ mutations: { volumeName, files } }: ApiDependencies): Handler<"statFile"> =>
  async ({ volume, path }) => {
    checkVolume(volume, volumeName);
    const info = await files.stat(canonicalDirectory(path));
    return { file: toFileInfo(volumeName, info) };
  };
