/** The settings of the mirror. */
import path from "node:path";
import { DAY_MS, number, text } from "./fields.js";
import { parseMirrorUrl } from "./mirror-url.js";

export const mirrorSettings = {
  // The schema does not validate this URL, because schema errors print the value, which may hold a secret. The URL is
  // validated when the mirror is opened.
  mirrorUrl: text(
    "Where the replicas keep a [second copy of the history](backup-and-upgrade.md#set-up-a-mirror): `file:///DIRECTORY`, or `s3://BUCKET/PREFIX` with the optional parameters `endpoint`, `region` and `path-style`.",
  ),
  mirrorMs: number(
    60_000,
    10_000,
    DAY_MS,
    "How far the mirror may lag behind. Shipping begins twice in this time, and a longer lag is an incident.",
  ),
  mirrorKeepMs: number(
    7 * DAY_MS,
    0,
    3650 * DAY_MS,
    "How long the mirror keeps a state after the next one has arrived. You have this time to notice a wrong prune or delete.",
  ),
};

/** Why a replica cannot use `mirrorUrl`; undefined if it can. It never quotes a part that may be a secret. */
export function mirrorProblem({ mirrorUrl, volumeRoot }: { mirrorUrl?: string | undefined; volumeRoot: string }) {
  if (mirrorUrl === undefined) return undefined;
  try {
    const location = parseMirrorUrl(mirrorUrl);
    const way = location.kind === "directory" ? path.relative(volumeRoot, location.directory) : "..";
    return way.split("/")[0] === ".." ? undefined : "lies within the volume, and would be lost with it";
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return error.message;
  }
}
