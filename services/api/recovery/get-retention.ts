import { checkVolume } from "../grpc/fields.js";
import type { RecoveryHandler, RecoveryParts } from "./parts.js";
import { toPolicies } from "./retention-policies.js";

export const getRetention =
  ({ mutations, history }: RecoveryParts): RecoveryHandler<"getRetention"> =>
  async (request) => {
    checkVolume(request.volume, mutations.volumeName);
    return { policies: toPolicies(await history.policies()) };
  };
