/** Output for "unsteady" revisions: fuzzy reads, captured while another program was changing the file. */
import { shownName } from "./names.js";

export const UNSTEADY = "kept changing while it was read, so its content may mix several states";

/** The `unsteady` JSON field, which is omitted when false. */
export const unsteadyDocument = ({ unsteady }: { readonly unsteady: boolean }): { unsteady?: true } =>
  unsteady ? { unsteady } : {};

/**
 * Returns one warning line for each of `paths`. `count` is the total number of unsteady files. If `paths` names only
 * some of them, a last line gives the number of the others.
 */
export function unsteadyLines(paths: readonly string[], count: number | bigint = paths.length): string[] {
  const more = Number(count) - paths.length;
  return [
    ...paths.map((path) => `unsteady: ${shownName(path)} ${UNSTEADY}`),
    ...(more > 0 ? [`unsteady: ${more} ${paths.length > 0 ? "more" : "in all"}`] : []),
  ];
}
