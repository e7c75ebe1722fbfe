import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Restore, StartRestoreRequestSchema } from "#gen/recovery_service_pb.js";
import { isLasting, recovery } from "../data/api.js";
import { go, linkTo } from "../data/route.js";

type Wanted = Exclude<MessageInitShape<typeof StartRestoreRequestSchema>, { $typeName: string }>;

/** Starts a job, and goes to its page. */
export async function start(wanted: Wanted): Promise<void> {
  go(linkTo("restores", { id: (await recovery.startRestore(wanted)).restoreId }));
}

/** Each way back begins with a preview, and keeps modification times unless it is told otherwise. */
export const preview = (wanted: Wanted): Promise<void> =>
  start({ tree: true, keepTimes: true, ...wanted, dryRun: true });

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
