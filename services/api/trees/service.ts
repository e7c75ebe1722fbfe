import type { ApiDependencies } from "../dependencies.js";
import type { Services } from "../grpc/services.js";
import { changeTree } from "./change-tree.js";
import { startTreeJob } from "./start-tree-job.js";
import { treeJobHandlers } from "./tree-jobs.js";

/** The handlers of TreeService. */
export const treeService = (on: ApiDependencies): Services["trees"] => ({
  changeTree: changeTree(on),
  startTreeJob: startTreeJob(on),
  ...treeJobHandlers(on),
});
