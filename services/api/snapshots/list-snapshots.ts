import { isWithin } from "../../model/path.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory } from "../grpc/canonical-path.js";
import { checkVolume } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { toSnapshot } from "./messages.js";

export const listSnapshots =
  ({ volumeName, history }: ApiDependencies): Handler<"listSnapshots"> =>
  async (request, { rights }) => {
    checkVolume(request.volume, volumeName);
    const path = canonicalDirectory(request.path);
    // Otherwise a caller could find a tree that it may not know by trying paths.
    const isAsked = (tree: string): boolean =>
      path === "" || ((isWithin(path, tree) || isWithin(tree, path)) && (rights.mayRead(tree) || rights.mayRead(path)));
    const shown = (await history.snapshots()).filter((each) => rights.mayReadIn(each.path) && isAsked(each.path));
    return { snapshots: shown.map((each) => toSnapshot(each, rights)) };
  };
