import type { PatchFileRequest } from "#gen/file_ops_service_pb.js";
import type { Edit } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkPosition, checkSha256, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { type AskedEdit, checkDataSize, fromEdit } from "./edits.js";

const EDITS_MAX = 1000;

export const patchFile =
  ({ mutations }: ApiDependencies): Handler<"patchFile"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    const asked = fromEdits(request, path);
    const sizeBytes = request.edits.reduce((sum, { data }) => sum + data.length, 0);
    checkDataSize(sizeBytes, "edits", mutations);
    using _held = mutations.hold(sizeBytes, context);
    return { result: await mutations.run({ path, ...asked }, options, context) };
  };

/** Reads the edits. Throws INVALID_ARGUMENT unless they are sorted and do not overlap. */
export function fromEdits(
  { edits, sha256 }: Pick<PatchFileRequest, "edits" | "sha256">,
  path: FilePath,
  within = "",
): AskedEdit {
  const field = `${within}edits`;
  if (edits.length === 0 || edits.length > EDITS_MAX) refuse(field, `must have 1 to ${EDITS_MAX} entries`);
  checkSha256(sha256, undefined, path, `${within}sha256`);
  let end = 0;
  const read = edits.map(({ offset, length, data }, at): Edit => {
    const edit = {
      offset: checkPosition(offset, `${field}[${at}].offset`),
      lengthBytes: checkPosition(length, `${field}[${at}].length`),
      data,
    };
    if (edit.offset < end) refuse(`${field}[${at}].offset`, "must not lie before the end of the previous edit");
    end = edit.offset + edit.lengthBytes;
    return edit;
  });
  return {
    kind: "PATCH",
    source: { from: "patch", edits: read, sha256: sha256.length > 0 ? sha256 : undefined },
    hasDigest: sha256.length > 0,
    mode: undefined,
  };
}
