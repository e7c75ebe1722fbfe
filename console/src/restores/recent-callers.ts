import { files, past, unlessNotFound } from "../data/api.js";
import { msOf } from "../parts/format.js";

const PAGE_SIZE = 250;

export interface RecentCallers {
  /** As an undo names them, the latest first. */
  readonly names: readonly string[];
  /** False if the search has ended early, so that others may have changed the tree, too. */
  readonly isComplete: boolean;
}

/** The callers that have changed a tree since `sinceMs`. Undefined if neither the volume nor the history has the tree. */
export async function recentCallers(
  path: string,
  sinceMs: number,
  pagesMax: number,
  signal?: AbortSignal,
): Promise<RecentCallers | undefined> {
  const names = new Set<string>();
  let pageToken = "";
  let isWhole = true;
  let isKnown = path === "";
  for (let pages = 0; pages < pagesMax; pages += 1) {
    const page = await past.listOperations({ path, pageToken, pageSize: PAGE_SIZE }, { signal }).catch(unlessNotFound);
    const operations = page?.operations ?? [];
    const recent = operations.filter(({ createTime }) => msOf(createTime) >= sinceMs);
    for (const { capture, identity } of recent) if (!capture) names.add(identity || "anonymous");
    isKnown ||= operations.length > 0;
    isWhole &&= !page?.warning;
    pageToken = recent.length < operations.length ? "" : (page?.nextPageToken ?? "");
    if (!pageToken) break;
  }
  const isComplete = isWhole && !pageToken;
  if (isComplete && !isKnown && !(await files.statFile({ path }, { signal }).catch(unlessNotFound))) return undefined;
  return { names: [...names], isComplete };
}
