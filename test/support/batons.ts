import path from "node:path";
import { NO_OPERATION } from "../../services/model/operation.js";
import type { PathHash } from "../../services/model/paths/path.js";
import { type Baton, newestBaton } from "../../services/storage/protocol/baton.js";
import type { ColdPaths } from "../../services/storage/protocol/cold-paths.js";

const NO_HEAD = { last: NO_OPERATION, epochFloor: 0 };

/** For batons without a manifest: nothing is ever packed or retired. */
export const NOTHING_RETIRED: ColdPaths = {
  barrier: 0,
  waiting: () => undefined,
  refresh: async () => undefined,
  headOf: async () => NO_HEAD,
  headsOf: async (paths) => paths.map(() => NO_HEAD),
  headForWriter: async () => NO_HEAD,
  guess: async () => ({ ...NO_HEAD, witness: "format" }),
  mayBePacked: () => false,
};

/** The baton that a name on the volume is; undefined for any other name. */
export const batonAt = (name: string): Baton | undefined =>
  newestBaton({ hash: path.basename(path.dirname(name)) as PathHash }, [path.basename(name)]);
