import type { ApiDependencies } from "../dependencies.js";
import { canonicalPath, checkPosition, checkVolume } from "../grpc/fields.js";
import { toMoveEnds, toRevision } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";
import { markPinned } from "./pins.js";

export const getRevision =
  ({ volumeName, revisions, history, moveEnds }: ApiDependencies): Handler<"getRevision"> =>
  async (request, { rights }) => {
    checkVolume(request.volume, volumeName);
    const info = await revisions.find(canonicalPath(request.path), checkPosition(request.revision, "revision"));
    const revision = { ...toRevision(volumeName, info), ...toMoveEnds(await moveEnds.of(info), rights) };
    await markPinned(history, [revision]);
    return { revision };
  };
