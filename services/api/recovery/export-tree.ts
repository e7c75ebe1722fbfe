import { drawFor } from "../../admission/call-memory.js";
import { SnapshotEditedError, SnapshotNotFoundError } from "../../errors/index.js";
import type { ApiDependencies } from "../dependencies.js";
import { redirected, resolve } from "../deployed/resolution.js";
import { canonicalDirectory, checkGlobs, checkVolume, readExcludes } from "../grpc/fields.js";
import { pointOf, readPoint } from "../grpc/point.js";
import type { Handler } from "../grpc/services.js";

export function exportTree(dependencies: ApiDependencies): Handler<"exportTree"> {
  const { mutations, exports, reading, history, incarnation } = dependencies;
  return async function* (request, context) {
    const { signal, rights, caller } = context;
    checkVolume(request.volume, mutations.volumeName);
    const named = canonicalDirectory(request.path);
    const found = await resolve(dependencies, named, pointOf(request)[0], context);
    const path = found?.path ? canonicalDirectory(redirected(request, { path: found.path }, context).path) : named;
    const include = await checkGlobs(request.include, "include");
    const exclude = await readExcludes(request.exclude);
    const excludeWarnings = await dependencies.excludeCheck.warningsOfText(path, exclude);
    const point = await readPoint(...pointOf(request), path, rights, dependencies);
    const hold = incarnation.nextOperation();
    try {
      // Register a *hold* on this past state of the tree, which keeps retention from removing its revisions during the
      // export. If the hold cannot be written, as on a full volume, export without it. The export then fails only if
      // retention really removes a revision that it needs.
      if (point)
        await history.hold(hold, path, point.snapshot ?? point.timeMs).catch((error: unknown) => {
          if (error instanceof SnapshotNotFoundError || error instanceof SnapshotEditedError) throw error;
        });
      const { allowIncomplete, skipDigests, skipDamaged } = request;
      using drawn = drawFor(rights.permit(caller), "exports");
      const wanted = { path, archivedPath: named, point, include, exclude, allowIncomplete, skipDigests, skipDamaged };
      await using archive = await exports.open(wanted, signal, drawn.resize);
      yield* reading.archive(named, archive, { signal }, skipDigests, excludeWarnings);
    } finally {
      if (point) await history.release(hold).catch(() => undefined);
    }
  };
}
