import type { ApiDependencies } from "../dependencies.js";
import { checkVolume } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { toPolicies } from "./retention-policies.js";

export const getRetention =
  ({ volumeName, history }: ApiDependencies): Handler<"getRetention"> =>
  async (request) => {
    checkVolume(request.volume, volumeName);
    return { policies: toPolicies(await history.policies()) };
  };
