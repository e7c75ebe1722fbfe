import type { ApiDependencies } from "../dependencies.js";
import { checkVolume } from "../grpc/fields.js";
import { findSnapshot } from "../grpc/point.js";
import type { Handler } from "../grpc/services.js";
import { toSnapshot } from "./messages.js";

export const getSnapshot =
  ({ volumeName, history }: ApiDependencies): Handler<"getSnapshot"> =>
  async ({ volume, name }, { rights }) => {
    checkVolume(volume, volumeName);
    return { snapshot: toSnapshot(await findSnapshot(name, "name", rights, history), rights) };
  };
