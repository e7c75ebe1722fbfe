import type { Restore } from "#gen/recovery_service_pb.js";
import { isLasting, recovery } from "../data/api.js";

/** A job that applies a preview names only that one. This gives it the preview's point, while the preview is kept. */
export async function withPoint(restore: Restore, known: readonly Restore[], signal: AbortSignal): Promise<Restore> {
  const { request } = restore;
  if (request?.point.case !== "planId") return restore;
  const restoreId = request.point.value;
  try {
    const plan =
      known.find((each) => each.restoreId === restoreId) ??
      (await recovery.getRestore({ restoreId }, { signal })).restore;
    return { ...restore, request: { ...request, point: plan?.request?.point ?? request.point } };
  } catch (error) {
    if (isLasting(error)) return restore;
    throw error;
  }
}
