import { checkPosition, checkVolume } from "../grpc/fields.js";
import { rangeOf } from "../reading.js";
import type { RecoveryDependencies, RecoveryHandler } from "./dependencies.js";

export const readRevision =
  ({ mutations: { volumeName }, reading }: RecoveryDependencies): RecoveryHandler<"readRevision"> =>
  (request) => {
    checkVolume(request.volume, volumeName);
    return reading.revision(rangeOf(request), checkPosition(request.revision, "revision"));
  };
