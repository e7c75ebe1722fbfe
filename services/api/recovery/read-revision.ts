import type { ApiDependencies } from "../dependencies.js";
import { checkPosition, checkVolume } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { rangeOf } from "../reading.js";

export const readRevision =
  ({ volumeName, reading }: ApiDependencies): Handler<"readRevision"> =>
  (request) => {
    checkVolume(request.volume, volumeName);
    return reading.revision(rangeOf(request), checkPosition(request.revision, "revision"));
  };
