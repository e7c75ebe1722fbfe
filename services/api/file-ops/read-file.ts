import { checkPosition, checkVolume } from "../grpc/fields.js";
import { rangeOf } from "../reading.js";
import type { FileOpsDependencies, FileOpsHandler } from "./dependencies.js";

export const readFile =
  ({ mutations: { volumeName }, reading }: FileOpsDependencies): FileOpsHandler<"readFile"> =>
  async (request) => {
    checkVolume(request.volume, volumeName);
    const range = rangeOf(request);
    const revision = checkPosition(request.revision, "revision");
    return revision === 0 ? reading.live(range) : reading.revision(range, revision);
  };
