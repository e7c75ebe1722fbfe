/**
 * Parses the entries of an exclude list. An entry is a glob, or has one of five other forms:
 *
 * - `deep://GLOB`: a glob that reaches as deep as it would in a .gitignore. See `deepened`.
 * - `shallow://GLOB`: in requests and responses, a glob that is stored without that mark although it ends in a star.
 * - `gitignore://LINES`: the lines of a .gitignore.
 * - `deflated://BASE64`: the same lines, compressed. The service stores a long .gitignore in this form, because the
 *   manifest holds the excludes of every snapshot.
 * - `in:/TREE//ENTRY`: an entry that is relative to TREE, and not to the path of the request.
 *
 * Each form contains `//`, which is invalid in a glob. So none is mistaken for a glob. Responses abbreviate a long
 * .gitignore as `sha256://HEX`, which is invalid in a request.
 */

import { createHash } from "node:crypto";
import { deflateRawSync, inflateRawSync } from "node:zlib";

export const GITIGNORE = "gitignore://";
export const DEEP = "deep://";
const SHALLOW = "shallow://";
const DEFLATED = "deflated://";
const IN = "in:/";
const DIGEST = "sha256://";
/**
 * The size limit for all .gitignore lines of a request. It is half of gRPC's message limit, because the response may
 * repeat the lines.
 */
export const LINES_BYTES_MAX = 2 * 1024 * 1024;

export interface ExcludeEntry {
  /** The directory that the pattern is relative to; undefined for the path of the request. */
  readonly tree: string | undefined;
  readonly isGitignore: boolean;
  readonly text: string;
}

/** Splits off the `in:/TREE//` prefix. A compressed body is not decompressed. */
export function splitExclude(entry: string): { tree: string | undefined; body: string } {
  const end = entry.startsWith(IN) ? entry.indexOf("//", IN.length) : -1;
  return end < 0 ? { tree: undefined, body: entry } : { tree: entry.slice(IN.length, end), body: entry.slice(end + 2) };
}

export function parseExclude(entry: string): ExcludeEntry {
  const { tree, body } = splitExclude(entry);
  const rest = inflated(body);
  const isGitignore = rest.startsWith(GITIGNORE);
  return { tree, isGitignore, text: isGitignore ? rest.slice(GITIGNORE.length) : globIn(rest) };
}

export const globIn = (body: string): string => body.replace(/^(deep|shallow):\/\//, "");

/** Whether a glob has no slash before its end, so that a .gitignore would match it at any depth. */
export const isOfName = (glob: string): boolean => /^(?!\.?\/*$)[^/]+\/*$/.test(glob);

/** Whether a glob leaves out less than the same line of a .gitignore. A negated one would leave out nearly all. */
const isShallow = (glob: string): boolean => !/^!|!\(/.test(glob) && (isOfName(glob) || glob.endsWith("/*"));

/**
 * Gives an exclude of a request its stored form, in which `*.key` matches at any depth, and `keys/*` has all below
 * `keys`. The mark is needed because a stored glob without it keeps its narrower meaning: its snapshot has those files.
 */
export function deepened(entry: string): string {
  const { body } = splitExclude(entry);
  if (body.startsWith(SHALLOW)) return withBody(entry, globIn(body));
  return !body.includes("://") && isShallow(body) ? withBody(entry, DEEP + body) : entry;
}

/**
 * If an include has a wildcard, and selects less than the same line of a .gitignore, returns a way to write each meaning.
 * A name without a wildcard is a path.
 */
export function meaningsOf(include: string): { deep: string; shallow: string } | undefined {
  if (include.includes("://") || !/[*?]/.test(include) || !isShallow(include)) return undefined;
  if (/(^|\/)\*$/.test(include)) return { deep: `${include}*`, shallow: SHALLOW + include };
  return { deep: `**/${include}`, shallow: `/${include}` };
}

export function isPlainGlob(entry: string): boolean {
  const { tree, isGitignore } = parseExclude(entry);
  return tree === undefined && !isGitignore;
}

/** Converts excludes that are relative to the tree `from`, so that they match the same paths in a request for `to`. */
export const excludesFor = (to: string, from: string, exclude: readonly string[]): readonly string[] =>
  exclude.map((entry) => (to === from || splitExclude(entry).tree !== undefined ? entry : `${IN}${from}//${entry}`));

/** The globs and .gitignore lines of `earlier` that `later` does not have. */
export function unnamedPatterns(earlier: readonly string[], later: readonly string[]): string[] {
  const named = new Map(later.flatMap(patternsOf));
  return earlier.flatMap(patternsOf).flatMap(([key, text]) => (named.has(key) ? [] : text));
}

/** The patterns of an entry, each after a key that is equal for those that match the same. */
function patternsOf(entry: string): [key: string, text: string][] {
  const { tree, isGitignore, text } = parseExclude(entry);
  const texts = isGitignore ? text.split("\n").filter((line) => !/^(#|\s*$)/.test(line)) : [text];
  // Only ! at the start, and braces or parentheses, mean something else in a glob than in a line.
  return texts.map((each) => [within(tree, isGitignore && /^!|[{(]/.test(each) ? GITIGNORE + each : each), each]);
}

const within = (tree: string | undefined, entry: string): string =>
  tree === undefined ? entry : `${IN}${tree}//${entry}`;

/** Compresses a `gitignore://` entry. Other entries are returned unchanged. */
export function deflatedExclude(entry: string): string {
  const { tree, isGitignore, text } = parseExclude(entry);
  return isGitignore ? within(tree, DEFLATED + deflateRawSync(text).toString("base64url")) : entry;
}

/** Undoes `deflatedExclude`, which gives the entry as the client sent it. */
export function plainExclude(entry: string): string {
  const { tree, isGitignore, text } = parseExclude(entry);
  return isGitignore ? within(tree, GITIGNORE + text) : entry;
}

/** The compressed lines of an entry; undefined unless it is a long .gitignore. */
export function longListOf(entry: string): string | undefined {
  const { body } = splitExclude(entry);
  return body.startsWith(DEFLATED) ? body : undefined;
}

/** Stands for patterns that are too long for a response. */
export const abbreviationOf = (text: string): string => DIGEST + createHash("sha256").update(text).digest("hex");

/** Replaces the body of an entry, and keeps its `in:` prefix. */
export const withBody = (entry: string, body: string): string => within(splitExclude(entry).tree, body);

/**
 * The form of a stored entry in a response. A glob is written as a request has to write it. A compressed .gitignore
 * becomes its digest, because a response may list the excludes of many snapshots.
 */
export function shownExclude(entry: string): string {
  const list = longListOf(entry);
  if (list) return withBody(entry, abbreviationOf(list));
  const { body } = splitExclude(entry);
  if (body.includes("://") || !isShallow(body)) return withBody(entry, globIn(body));
  const anchored = isOfName(body) ? `/${body}` : body;
  return withBody(entry, isShallow(anchored) ? SHALLOW + anchored : anchored);
}

/**
 * Decompresses a `deflated://` entry. A corrupt entry is returned unchanged, and is later rejected as an invalid glob.
 */
function inflated(entry: string): string {
  if (!entry.startsWith(DEFLATED)) return entry;
  try {
    const bytes = Buffer.from(entry.slice(DEFLATED.length), "base64url");
    return GITIGNORE + inflateRawSync(bytes, { maxOutputLength: LINES_BYTES_MAX }).toString();
  } catch {
    return entry;
  }
}
