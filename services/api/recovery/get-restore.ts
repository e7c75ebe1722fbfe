import { create } from "@bufbuild/protobuf";
import { GetRestoreResponseSchema } from "#gen/recovery_service_pb.js";
import type { RecoveryDependencies, RecoveryHandler } from "./dependencies.js";
import { followedBy, toRestore } from "./messages.js";

export const getRestore =
  ({ restores }: RecoveryDependencies): RecoveryHandler<"getRestore"> =>
  async ({ restoreId }, context) => {
    const view = await restores.find(restoreId, followedBy(context));
    return create(GetRestoreResponseSchema, { restore: await toRestore(view, restores, context.rights) });
  };
