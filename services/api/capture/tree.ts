import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkGlobs, checkVolume } from "../grpc/fields.js";

interface Named {
  readonly volume: string;
  readonly path: string;
  readonly exclude: readonly string[];
}

/** Reads the tree that a request names. A mistyped path must not pass for a protected one. */
export async function readTree({ mutations, restores }: ApiDependencies, request: Named) {
  checkVolume(request.volume, mutations.volumeName);
  const path = canonicalDirectory(request.path);
  const exclude = await checkGlobs(request.exclude, "exclude");
  // `stat` then says that the path is missing, or that it leads through a link.
  if (path !== "" && !(await restores.isKnown(path))) await mutations.files.stat(path);
  return { path, exclude };
}
