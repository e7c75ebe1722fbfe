import { drawFor } from "../../access/call-memory.js";
import { SnapshotNotFoundError } from "../../errors/index.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkGlobs, checkVolume } from "../grpc/fields.js";
import { pointOf, readPoint } from "../grpc/point.js";
import type { Handler } from "../grpc/services.js";

export function exportTree(dependencies: ApiDependencies): Handler<"exportTree"> {
  const { mutations, exports, reading, history, incarnation } = dependencies;
  return async function* (request, { signal, rights, caller }) {
    checkVolume(request.volume, mutations.volumeName);
    const path = canonicalDirectory(request.path);
    const include = await checkGlobs(request.include, "include");
    const exclude = await checkGlobs(request.exclude, "exclude");
    const point = await readPoint(...pointOf(request), path, rights, dependencies);
    const hold = incarnation.nextOperation();
    try {
      // A full volume takes no hold, and must still be exported. A revision that is then removed fails the export.
      if (point)
        await history.hold(hold, path, point.snapshot ?? point.timeMs).catch((error: unknown) => {
          if (error instanceof SnapshotNotFoundError) throw error;
        });
      const { allowIncomplete } = request;
      using drawn = drawFor(rights.permit(caller), "exports");
      const wanted = { path, point, include, exclude, allowIncomplete, onSize: drawn.resize };
      yield* reading.archive(path, await exports.open(wanted, signal), { signal });
    } finally {
      if (point) await history.release(hold).catch(() => undefined);
    }
  };
}
