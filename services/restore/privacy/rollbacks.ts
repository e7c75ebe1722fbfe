import { CLOSED_MODE, narrowedText } from "../../model/attributes/directory-access.js";
import type { Intent } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Warnings } from "../../model/warnings.js";
import type { PastParts } from "../../past/dependencies.js";
import { fileOf } from "../../past/past-content.js";
import { safeModeOf, UNKNOWN_GID } from "../../read/query/live-audiences.js";
import { SourceAudiences } from "./source-audiences.js";

/** `intents`, with a mode for each rollback that shows its revision to no new user. `parents` are made with them. */
export async function narrowedRollbacks(
  parts: PastParts,
  intents: readonly Intent[],
  parents: readonly Intent[],
  warnings: Warnings,
): Promise<readonly Intent[]> {
  if (!intents.some(({ kind }) => kind === "ROLLBACK")) return intents;
  const sources = new SourceAudiences(parts);
  const made = new Map(parents.map((each) => [each.path, each]));
  const planned = (path: FilePath) => {
    const { mode = CLOSED_MODE, rights } = made.get(path) ?? {};
    return made.has(path)
      ? { mode, owner: rights?.owner ?? { uid: 0, gid: UNKNOWN_GID }, acl: rights?.acl }
      : undefined;
  };
  const guarded: Intent[] = [];
  for (const intent of intents) {
    const { path, kind, source, isLink } = intent;
    const isFile = kind === "ROLLBACK" && source?.from === "revision" && !isLink;
    const revision = isFile ? await parts.revisions.find(path, source.revision) : undefined;
    const { content } = revision ?? {};
    const known = content && (await sources.of(fileOf(revision)!));
    const mode =
      known && safeModeOf({ ...content, isDirectory: false }, await sources.live.above(path, planned), known);
    const isNarrowed = content && mode !== undefined && mode !== content.mode;
    if (isNarrowed) warnings.add(`${path} ${narrowedText(content.mode, mode)}.`);
    guarded.push(isNarrowed ? { ...intent, mode } : intent);
  }
  return guarded;
}
