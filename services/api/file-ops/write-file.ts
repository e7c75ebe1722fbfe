import type { ApiDependencies } from "../dependencies.js";
import { checkMode, checkSha256, checkUpdateTime, refuse, sha256Of } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { fromEdit } from "./edits.js";

/**
 * Handles WriteFile. Large contents are first written to a temporary upload file, so that they do not stay in memory.
 */
export const writeFile =
  ({ mutations }: Pick<ApiDependencies, "mutations">): Handler<"writeFile"> =>
  async (request, context) => {
    const { path, options } = fromEdit(request, mutations);
    const mode = checkMode(request.mode);
    const mtimeNs = checkUpdateTime(request.updateTime);
    const { writeBytesMax } = mutations.limits;
    if (request.data.length > writeBytesMax)
      refuse("data", `must be at most ${writeBytesMax} bytes; use UploadFile for more`);
    checkSha256(request.sha256, undefined, path);
    const hasDigest = request.sha256.length > 0;
    mutations.enter();
    using _held = mutations.hold(request.data.length, context);
    const small = request.data.length <= mutations.limits.inlineBytesMax;
    if (small) {
      const sha256 = sha256Of(request.data);
      checkSha256(request.sha256, sha256, path);
      const source = { from: "bytes" as const, bytes: request.data, sha256 };
      const result = await mutations.run({ path, kind: "WRITE", source, mode, mtimeNs, hasDigest }, options, context);
      return { result };
    }
    await using upload = mutations.uploads.begin();
    await upload.write(request.data);
    const source = await upload.finish();
    checkSha256(request.sha256, source.sha256, path);
    const result = await mutations.run({ path, kind: "WRITE", source, mode, mtimeNs, hasDigest }, options, context);
    return { result };
  };
