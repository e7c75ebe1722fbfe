import type { ExportTreeRequest } from "#gen/recovery_service_pb.js";
import { OverloadedError } from "../../errors/index.js";
import type { Point } from "../../read/query/timeline.js";
import type { Restores } from "../../restore/restores.js";
import { ARCHIVES_MAX } from "../grpc/caller-limits.js";
import { canonicalDirectory } from "../grpc/canonical-path.js";
import { checkVolume } from "../grpc/fields.js";
import type { RecoveryDependencies, RecoveryHandler } from "./dependencies.js";
import { checkGlobs, readTime } from "./start-restore.js";

export function exportTree(dependencies: RecoveryDependencies): RecoveryHandler<"exportTree"> {
  const { mutations, restores, exports, reading, history, incarnation } = dependencies;
  let underWay = 0;
  return async function* (request, { signal }) {
    checkVolume(request.volume, mutations.volumeName);
    const path = canonicalDirectory(request.path);
    const [include, exclude] = [checkGlobs(request.include, "include"), checkGlobs(request.exclude, "exclude")];
    const point = await readPoint(request, restores);
    if (underWay >= ARCHIVES_MAX) throw new OverloadedError({ what: "exports under way", limit: ARCHIVES_MAX });
    underWay += 1;
    const hold = incarnation.nextOperation();
    try {
      // A full volume takes no hold, and must still be exported. A revision that is then removed fails the export.
      if (point) await history.hold(hold, path, point.timeMs).catch(() => undefined);
      const { allowIncomplete } = request;
      yield* reading.archive(path, await exports.open({ path, point, include, exclude, allowIncomplete }, signal));
    } finally {
      underWay -= 1;
      if (point) await history.release(hold).catch(() => undefined);
    }
  };
}

async function readPoint({ point }: ExportTreeRequest, restores: Restores): Promise<Point | undefined> {
  const askedMs = Date.now();
  if (point.case === "asOfTime") return { timeMs: readTime(point.value, "as_of_time"), askedMs };
  if (point.case !== "asOfOperation") return undefined;
  return { timeMs: await restores.timeOf(point.value), askedMs, operation: await restores.recordOf(point.value) };
}
