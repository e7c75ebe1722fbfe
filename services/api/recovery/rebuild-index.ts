import type { ApiDependencies } from "../dependencies.js";
import { checkVolume } from "../grpc/fields.js";
import { toDuration } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";

export const rebuildIndex =
  ({ volumeName, rebuild }: ApiDependencies): Handler<"rebuildIndex"> =>
  async (request) => {
    checkVolume(request.volume, volumeName);
    const startMs = performance.now();
    const rebuilt = await rebuild.run();
    return {
      paths: BigInt(rebuilt.paths),
      revisions: BigInt(rebuilt.revisions),
      journals: BigInt(rebuilt.journals),
      records: BigInt(rebuilt.records),
      duration: toDuration(performance.now() - startMs),
    };
  };
