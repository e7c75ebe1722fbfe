import { create } from "@bufbuild/protobuf";
import { StatFileResponseSchema } from "#gen/file_ops_service_pb.js";
import { canonicalDirectory } from "../grpc/canonical-path.js";
import { checkVolume } from "../grpc/fields.js";
import { toFileInfo } from "../grpc/messages.js";
import type { FileOpsHandler, FileOpsParts } from "./parts.js";

export const statFile =
  ({ mutations: { volumeName, files } }: FileOpsParts): FileOpsHandler<"statFile"> =>
  async ({ volume, path }) => {
    checkVolume(volume, volumeName);
    const info = await files.stat(canonicalDirectory(path));
    return create(StatFileResponseSchema, { file: toFileInfo(volumeName, info) });
  };
