import { rangeOf } from "../content-sender.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkPosition, checkVolume } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";

export const readRevision =
  ({ volumeName, reading }: ApiDependencies): Handler<"readRevision"> =>
  (request, context) => {
    checkVolume(request.volume, volumeName);
    return reading.revision(rangeOf(request, context), checkPosition(request.revision, "revision"));
  };
