import { rangeOf } from "../content-sender.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkPosition, checkVolume } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";

export const readFile =
  ({ volumeName, reading }: ApiDependencies): Handler<"readFile"> =>
  async (request, context) => {
    checkVolume(request.volume, volumeName);
    const range = rangeOf(request, context);
    const revision = checkPosition(request.revision, "revision");
    return revision === 0 ? reading.live(range) : reading.revision(range, revision);
  };
