import { typedPath } from "../data/route.js";

/** Matches the beginning of an absolute path, a home directory, a drive of Windows, or a URL of a file. */
const OF_A_HOST = /^(\/+[^/]|~\/|[a-z]:[\\/]|file:\/)/i;
/** A path with this prefix is taken as it is, as in the command. */
const EXACT = "/./";

/**
 * Returns the path in the volume that a person has typed into `field`. Throws, with a spelling for each meaning, if the
 * text may mean something else. The browser does not know the replica's host, so any absolute path may be one of it.
 */
export function plainPath(field: string, text: string): string {
  const path = typedPath(text);
  if (text.startsWith(EXACT)) return path;
  const trimmed = path.replace(/\s*\/\s*/g, "/").trim();
  if (OF_A_HOST.test(text))
    throw new Error(
      `${field}: "${text}" looks like a path of a host, but paths count from the root of the volume. Write "${text.startsWith("/") ? path : EXACT + path}" for that path in the volume. For a place on a host, use safefile get, or leave out what leads to the volume there.`,
    );
  if (trimmed === path) return path;
  throw new Error(
    `${field}: a name in "${text}" begins or ends with white space. Write ${trimmed ? `"${trimmed}"` : "a name"}, or "${EXACT}${path}" to keep the white space.`,
  );
}
