import { create } from "@bufbuild/protobuf";
import { FileType } from "#gen/common_pb.js";
import { ListFilesResponseSchema } from "#gen/file_ops_service_pb.js";
import { isWithin, problemOfPath } from "../../model/path.js";
import type { EntryType } from "../../volume/volume.js";
import { canonicalDirectory } from "../grpc/canonical-path.js";
import { checkPageSize, checkVolume, refuse } from "../grpc/fields.js";
import { toFileInfo } from "../grpc/messages.js";
import type { FileOpsDependencies, FileOpsHandler } from "./dependencies.js";
import { SeenListing } from "./seen-listing.js";

export const listFiles =
  ({ mutations: { volumeName, files: live }, listing }: FileOpsDependencies): FileOpsHandler<"listFiles"> =>
  async (request, { rights }) => {
    checkVolume(request.volume, volumeName);
    const directory = canonicalDirectory(request.path);
    const after = fromListingToken(request.pageToken, directory);
    const count = checkPageSize(request.pageSize);
    const { recursive } = request;
    const { files, leftOut, next } = rights.mayReadAll(directory)
      ? await listing.page(directory, { recursive, after, count })
      : await new SeenListing(listing, live, rights, recursive).page(directory, { after, count });
    return create(ListFilesResponseSchema, {
      files: files.map((info) => toFileInfo(volumeName, info)),
      leftOut: leftOut.map(({ directory: path, name, type, problem }) => ({
        directory: path,
        name,
        type: FileType[type.toUpperCase() as Uppercase<EntryType>],
        reason: problem,
      })),
      nextPageToken: next ? Buffer.from(next).toString("base64url") : "",
    });
  };

/** Reads the path after which the page begins. It is in bytes, because its last name may not be UTF-8. */
function fromListingToken(token: string, directory: string): Uint8Array {
  const after = Buffer.from(token, "base64url");
  const wrong = (): never => refuse("page_token", "must be the next_page_token of an earlier answer");
  if (after.toString("base64url") !== token) wrong();
  if (after.length === 0) return after;
  const end = after.lastIndexOf("/");
  const within = after.subarray(0, Math.max(0, end)).toString();
  const name = after.subarray(end + 1).toString("latin1");
  if (end === 0 || (within !== "" && problemOfPath(within)) || ["", ".", ".."].includes(name)) wrong();
  if (!isWithin(within, directory)) refuse("page_token", "belongs to another directory");
  return after;
}
