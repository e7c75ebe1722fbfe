import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkVolume, readExcludes } from "../grpc/fields.js";

interface Named {
  readonly volume: string;
  readonly path: string;
  readonly exclude: readonly string[];
}

/**
 * Validates the path and excludes of a request about a tree. It throws if the path neither exists nor has a history.
 * Otherwise a mistyped path would look like an empty tree, in which no file lacks a backup.
 */
export async function readTree({ mutations, restores }: ApiDependencies, request: Named) {
  checkVolume(request.volume, mutations.volumeName);
  const path = canonicalDirectory(request.path);
  const exclude = await readExcludes(request.exclude);
  // `stat` throws if the path is missing or leads through a symlink.
  if (path !== "" && !(await restores.isKnown(path))) await mutations.files.stat(path);
  return { path, exclude };
}
