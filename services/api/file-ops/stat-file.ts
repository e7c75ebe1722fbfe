import { create } from "@bufbuild/protobuf";
import { StatFileResponseSchema } from "#gen/file_ops_service_pb.js";
import { canonicalDirectory } from "../grpc/canonical-path.js";
import { checkVolume } from "../grpc/fields.js";
import { toFileInfo } from "../grpc/messages.js";
import type { FileOpsDependencies, FileOpsHandler } from "./dependencies.js";

export const statFile =
  ({ mutations: { volumeName, files } }: FileOpsDependencies): FileOpsHandler<"statFile"> =>
  async ({ volume, path }) => {
    checkVolume(volume, volumeName);
    const info = await files.stat(canonicalDirectory(path));
    return create(StatFileResponseSchema, { file: toFileInfo(volumeName, info) });
  };
