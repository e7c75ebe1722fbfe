import { create } from "@bufbuild/protobuf";
import { CancelRestoreResponseSchema } from "#gen/recovery_service_pb.js";
import { hasEnded } from "../../restore/job.js";
import { RestoreStateError } from "../../restore/state-error.js";
import type { RecoveryDependencies, RecoveryHandler } from "./dependencies.js";
import { followedBy, toRestore } from "./messages.js";

export const cancelRestore =
  ({ restores }: RecoveryDependencies): RecoveryHandler<"cancelRestore"> =>
  async ({ restoreId }, context) => {
    const view = await restores.find(restoreId, followedBy(context));
    context.audit?.concerns([view.job.request.path]);
    if (hasEnded(view.status))
      throw new RestoreStateError(restoreId, "has ended already", "undo it to take its changes back");
    await restores.cancel(view.job);
    return create(CancelRestoreResponseSchema, { restore: await toRestore(view, restores, context.rights) });
  };
