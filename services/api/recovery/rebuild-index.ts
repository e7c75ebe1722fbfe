import { create } from "@bufbuild/protobuf";
import { RebuildIndexResponseSchema } from "#gen/recovery_service_pb.js";
import { checkVolume } from "../grpc/fields.js";
import { toDuration } from "../grpc/messages.js";
import type { RecoveryDependencies, RecoveryHandler } from "./dependencies.js";

export const rebuildIndex =
  ({ mutations, rebuild }: RecoveryDependencies): RecoveryHandler<"rebuildIndex"> =>
  async (request) => {
    checkVolume(request.volume, mutations.volumeName);
    const startMs = performance.now();
    const rebuilt = await rebuild.run();
    return create(RebuildIndexResponseSchema, {
      paths: BigInt(rebuilt.paths),
      revisions: BigInt(rebuilt.revisions),
      journals: BigInt(rebuilt.journals),
      records: BigInt(rebuilt.records),
      duration: toDuration(performance.now() - startMs),
    });
  };
