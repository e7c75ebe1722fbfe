import { canonicalPath } from "../grpc/canonical-path.js";
import { checkPosition, checkVolume } from "../grpc/fields.js";
import { toRevision } from "../grpc/messages.js";
import type { RecoveryHandler, RecoveryParts } from "./parts.js";

export const getRevision =
  ({ mutations: { volumeName }, revisions }: RecoveryParts): RecoveryHandler<"getRevision"> =>
  async (request) => {
    checkVolume(request.volume, volumeName);
    const info = await revisions.find(canonicalPath(request.path), checkPosition(request.revision, "revision"));
    return { revision: toRevision(volumeName, info) };
  };
