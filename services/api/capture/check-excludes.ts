import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkLengths, checkVolume, readExcludes } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";

/**
 * Handles CheckExcludes, which returns warnings about exclude patterns. The RPC requires read access to the whole tree,
 * so the paths in the warnings need no filtering.
 */
export const checkExcludes =
  ({ volumeName, excludeCheck }: ApiDependencies): Handler<"checkExcludes"> =>
  async ({ volume, path, exclude, expectedPatterns }, { signal }) => {
    checkVolume(volume, volumeName);
    const tree = canonicalDirectory(path);
    checkLengths(expectedPatterns, "expected_patterns");
    const checked = await readExcludes(exclude);
    return { warnings: await excludeCheck.warningsOf(tree, checked, expectedPatterns, signal) };
  };
