/**
 * The entries of a list of excludes. Besides globs there are three forms. All have `//`, which no glob may have, so an
 * older version refuses them and cannot take them for globs that match nothing.
 *
 *     gitignore://LINES    the lines of a .gitignore
 *     deflated://BASE64    the same, as the service stores a long one: each snapshot has its excludes in the manifest
 *     in:/TREE//ENTRY      a glob or such lines that count from TREE, and not from the path of the request
 */
import { deflateRawSync, inflateRawSync } from "node:zlib";

export const GITIGNORE = "gitignore://";
const DEFLATED = "deflated://";
const IN = "in:/";
/** For all lines of one request. A walk tries each line on each path. */
export const LINES_BYTES_MAX = 128 * 1024;

export interface ExcludeEntry {
  /** Undefined for the path of the request. */
  readonly tree: string | undefined;
  readonly isGitignore: boolean;
  readonly text: string;
}

export function parseExclude(entry: string): ExcludeEntry {
  const end = entry.startsWith(IN) ? entry.indexOf("//", IN.length) : -1;
  const rest = inflated(end < 0 ? entry : entry.slice(end + 2));
  const isGitignore = rest.startsWith(GITIGNORE);
  const tree = end < 0 ? undefined : entry.slice(IN.length, end);
  return { tree, isGitignore, text: isGitignore ? rest.slice(GITIGNORE.length) : rest };
}

export function isPlainGlob(entry: string): boolean {
  const { tree, isGitignore } = parseExclude(entry);
  return tree === undefined && !isGitignore;
}

/** The excludes of the tree `from`, so that they leave out the same paths in a request for the tree `to`. */
export const excludesFor = (to: string, from: string, exclude: readonly string[]): readonly string[] =>
  exclude.map((entry) => (to === from || parseExclude(entry).tree !== undefined ? entry : `${IN}${from}//${entry}`));

const within = (tree: string | undefined, entry: string): string =>
  tree === undefined ? entry : `${IN}${tree}//${entry}`;

/** The short form of an entry with lines. */
export function deflatedExclude(entry: string): string {
  const { tree, isGitignore, text } = parseExclude(entry);
  return isGitignore ? within(tree, DEFLATED + deflateRawSync(text, { level: 9 }).toString("base64url")) : entry;
}

/** An entry as its caller has sent it. */
export function plainExclude(entry: string): string {
  const { tree, isGitignore, text } = parseExclude(entry);
  return isGitignore ? within(tree, GITIGNORE + text) : entry;
}

/** A damaged entry stays as it is, and is then refused as a glob. */
function inflated(entry: string): string {
  if (!entry.startsWith(DEFLATED)) return entry;
  try {
    const bytes = Buffer.from(entry.slice(DEFLATED.length), "base64url");
    return GITIGNORE + inflateRawSync(bytes, { maxOutputLength: LINES_BYTES_MAX }).toString();
  } catch {
    return entry;
  }
}

/**
 * What the excludes of `tree` leave out as other tools read them: a glob without a slash at any depth,
 * `DIR/*` with all below, and a path that counts from the root of the volume or of a host.
 */
export function otherReadingsOf(tree: string, exclude: readonly string[]): string[] {
  return exclude.map(parseExclude).flatMap(({ tree: from, isGitignore, text }) => {
    if (from !== undefined) return [];
    if (isGitignore) {
      const lines = text.split("\n").flatMap((line) => behindTree(tree, line) ?? []);
      return lines.length > 0 ? [GITIGNORE + lines.join("\n")] : [];
    }
    if (/^!|!\(/.test(text) || /^[./]*$/.test(text)) return [];
    const glob = behindTree(tree, text);
    return [text, ...(glob ? [glob] : [])].map((each) =>
      /\/[^/]/.test(each) ? each.replace(/\/\*$/, "/*/**") : `**/${each}`,
    );
  });
}

/** `/uploads` for `site/uploads` or `/srv/data/site/uploads`, if the tree is `site`. */
export function behindTree(tree: string, pattern: string): string | undefined {
  const isAbsolute = pattern.startsWith("/");
  const path = isAbsolute ? pattern : `/${pattern}`;
  const at = tree === "" ? -1 : path.indexOf(`/${tree}/`);
  const rest = path.slice(at + tree.length + 1);
  // `site/*` is about a directory of that name in the tree: nobody excludes all that the command is about.
  const isPath = at === 0 || (at > 0 && isAbsolute && !/[*?[{(]/.test(path.slice(0, at)));
  return isPath && /[^/*]/.test(rest) ? rest : undefined;
}
