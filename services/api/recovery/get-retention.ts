import { checkVolume } from "../grpc/fields.js";
import type { RecoveryDependencies, RecoveryHandler } from "./dependencies.js";
import { toPolicies } from "./retention-policies.js";

export const getRetention =
  ({ mutations, history }: RecoveryDependencies): RecoveryHandler<"getRetention"> =>
  async (request) => {
    checkVolume(request.volume, mutations.volumeName);
    return { policies: toPolicies(await history.policies()) };
  };
