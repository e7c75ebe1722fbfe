/** What the handlers that change one path share. */
import type { AppendFileRequest } from "#gen/file_ops_service_pb.js";
import type { Intent } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { canonicalPath, checkVolume, fromOptions, type Options, refuse } from "../grpc/fields.js";
import type { Mutations } from "../mutations.js";

/** A change of one path, without the path itself and the precondition. `fromEdit` parses those two. */
export type AskedEdit = Omit<Intent, "path" | "precondition">;

/** The path and options of a request that changes one path. */
export function fromEdit(
  request: Pick<AppendFileRequest, "volume" | "path" | "options">,
  { volumeName, limits }: Mutations,
): { readonly path: FilePath; readonly options: Options } {
  checkVolume(request.volume, volumeName);
  return { path: canonicalPath(request.path), options: fromOptions(request.options, limits) };
}

/** Throws INVALID_ARGUMENT for more bytes than one message may bring. */
export function checkDataSize(sizeBytes: number, field: string, { limits: { writeBytesMax } }: Mutations): void {
  if (sizeBytes > writeBytesMax) refuse(field, `must be at most ${writeBytesMax} bytes`);
}
