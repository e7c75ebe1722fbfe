import { randomBytes } from "node:crypto";
import { FileType } from "#gen/common_pb.js";
import { eachOf } from "../../model/async/each.js";
import type { FileInfo } from "../../model/file-info.js";
import { isWithin, problemOfPath } from "../../model/paths/path.js";
import { bytesOfSpelling } from "../../model/paths/spelling.js";
import type { EntryType } from "../../volume/volume.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkPageSize, checkVolume, refuse } from "../grpc/fields.js";
import { toFileInfo } from "../grpc/messages.js";
import { refuseToken } from "../grpc/page-token.js";
import type { Handler } from "../grpc/services.js";
import { VisibleListing } from "./visible-listing.js";

/** The separator between the path and the listing id in a page token. It is unambiguous, since names contain no NUL. */
const BEFORE_ID = "/\0";
/** How many files are verified at once. Each holds one chunk in memory. */
const VERIFIED_PARALLEL = 8;

export const listFiles =
  ({ mutations: { volumeName, files: live }, listing }: ApiDependencies): Handler<"listFiles"> =>
  async (request, { rights, signal }) => {
    checkVolume(request.volume, volumeName);
    const directory = canonicalDirectory(request.path);
    const { after, id = randomBytes(12).toString("base64url") } = fromListingToken(request.pageToken, directory);
    const count = checkPageSize(request.pageSize);
    const { recursive } = request;
    const { files, leftOut, next } = rights.mayReadAll(directory)
      ? await listing.page(directory, { recursive, after, count, id })
      : await new VisibleListing(listing, listing.files, rights, recursive, id).page(directory, { after, count });
    const shown: (FileInfo | undefined)[] = [...files];
    await eachOf(request.verify ? files : [], VERIFIED_PARALLEL, async (info, at) => {
      signal.throwIfAborted();
      shown[at] = await live.verified(info);
    });
    return {
      files: shown.flatMap((info) => (info ? toFileInfo(volumeName, info) : [])),
      leftOut: leftOut.map(({ directory: path, name, type, problem, isUnreadable = false }) => ({
        directory: path,
        name: bytesOfSpelling(Buffer.from(name).toString()),
        type: FileType[type.toUpperCase() as Uppercase<EntryType>],
        reason: problem,
        unreadable: isUnreadable,
      })),
      nextPageToken: next ? toListingToken(next, id) : "",
    };
  };

/** Encodes a page token as `<after>/\0<id>`. `after` is the last listed path, and `id` identifies the listing. */
const toListingToken = (after: Uint8Array, id: string): string =>
  Buffer.concat([after, Buffer.from(BEFORE_ID + id)]).toString("base64url");

/** Decodes a page token. `after` is returned as bytes, because it may end in a name that is left out of the listing. */
function fromListingToken(token: string, directory: string): { after: Uint8Array; id?: string | undefined } {
  const bytes = Buffer.from(token, "base64url");
  if (bytes.toString("base64url") !== token) refuseToken();
  if (bytes.length === 0) return { after: bytes };
  const idAt = bytes.indexOf(BEFORE_ID);
  const after = idAt < 0 ? bytes : bytes.subarray(0, idAt);
  const id = idAt < 0 ? undefined : bytes.toString("latin1", idAt + BEFORE_ID.length);
  if (id !== undefined && !/^[\w-]{16}$/.test(id)) refuseToken();
  const end = after.lastIndexOf("/");
  const within = after.subarray(0, Math.max(0, end)).toString();
  const name = after.subarray(end + 1).toString("latin1");
  if (end === 0 || (within !== "" && problemOfPath(within)) || ["", ".", ".."].includes(name)) refuseToken();
  if (!isWithin(within, directory)) refuse("page_token", "belongs to another directory");
  return { after, id };
}
