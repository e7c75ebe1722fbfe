import type { FileInfo } from "../model/file-info.js";
import type { Point, RevisionAtPoint } from "../read/query/timeline.js";
import type { SourceRevision } from "./past-content.js";

const BACKDATED =
  "Another program changed it after that point, and dated it earlier. It gets the last content that is known for certain.";

/**
 * `source` is the revision chosen for a path at the past `point`. Returns a warning if unreliable timestamps may have
 * made that choice wrong. `outside` is the entry now at the path, if another program wrote it.
 */
export function doubtOf(
  source: SourceRevision,
  outside: FileInfo | undefined,
  { next, undated }: RevisionAtPoint,
  point: Point | undefined,
): string | undefined {
  if (point?.snapshot) return undefined;
  if (undated)
    return `Revision ${undated.revision} has an impossible date, so it may have been there at that point already; look at it, too.`;
  const later = next?.kind === "EXTERNAL" ? next : outside;
  if (!later?.mtimeNs || source.type === "directory" || later.mtimeNs === source.mtimeNs) return undefined;
  const datedMs = Number(later.mtimeNs / 1_000_000n);
  return source.timeMs < datedMs && datedMs <= (point?.timeMs ?? 0) ? BACKDATED : undefined;
}
