import { isWithin, problemOfPath } from "../../model/paths/path.js";
import { refuse } from "../grpc/fields.js";
import { fromPageToken, refuseToken, toPageToken } from "../grpc/page-token.js";

/** A page ends after this time even if it is not full, so that a call meets its deadline in a tree of any size. */
export const PAGE_MS_MAX = 2_000;

/** Builds a page token by joining `words` with spaces. Only the last word may itself contain a space. */
export const toToken = (words: readonly (string | number)[]): string => toPageToken(words.join(" "));

/** Parses a token into the capture groups of `form`. Undefined for the first page. */
export function fromToken(token: string, form: RegExp): string[] | undefined {
  return token === "" ? undefined : (form.exec(fromPageToken(token))?.slice(1) ?? refuseToken());
}

/**
 * Checks that the cursor from a page token lies below `tree`. Only its directory part must be a valid path. The rest
 * merely marks a position among that directory's names, and may be empty.
 */
export function checkPagePosition(position: Buffer, tree: string): Buffer {
  const end = position.lastIndexOf("/");
  const directory = position.subarray(0, Math.max(0, end)).toString();
  if (position.length === 0 || end === 0 || (directory !== "" && problemOfPath(directory))) refuseToken();
  if (!isWithin(directory, tree)) refuse("page_token", "belongs to another directory");
  return position;
}
