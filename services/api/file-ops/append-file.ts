import type { ApiDependencies } from "../dependencies.js";
import { checkMode, checkSha256, refuse, sha256Of } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { type AskedEdit, checkDataSize, fromEdit } from "./edits.js";

export const appendFile =
  ({ mutations }: ApiDependencies): Handler<"appendFile"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    const { data } = request;
    checkDataSize(data.length, "data", mutations);
    const asked = fromAppend(data, checkMode(request.mode));
    checkSha256(request.sha256, sha256Of(data), path);
    using _held = mutations.hold(data.length, context);
    const intent = { path, ...asked, hasDigest: request.sha256.length > 0 };
    const result = await mutations.run(request.inPlace ? { ...intent, inPlace: true } : intent, options, context);
    const offset = result.validatedOnly
      ? (result.file?.sizeBytes ?? 0n)
      : (result.revision?.sizeBytes ?? 0n) - BigInt(data.length);
    return { result, offset };
  };

/** Reads what to append. Throws INVALID_ARGUMENT when it is empty. */
export function fromAppend(data: Uint8Array, mode: number | undefined, field = "data"): AskedEdit {
  if (data.length === 0) refuse(field, "must not be empty: there is nothing to add");
  return { kind: "APPEND", source: { from: "append", bytes: data }, mode };
}
