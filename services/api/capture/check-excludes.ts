import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkGlobs, checkVolume } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";

/**
 * Handles CheckExcludes, which returns warnings about exclude patterns. The RPC requires read access to the whole tree,
 * so the paths in the warnings need no filtering.
 */
export const checkExcludes =
  ({ volumeName, excludeCheck }: ApiDependencies): Handler<"checkExcludes"> =>
  async ({ volume, path, exclude }, { signal }) => {
    checkVolume(volume, volumeName);
    const tree = canonicalDirectory(path);
    return { warnings: await excludeCheck.warningsOf(tree, await checkGlobs(exclude, "exclude"), signal) };
  };
