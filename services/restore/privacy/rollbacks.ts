import type { Access } from "../../model/attributes/audience.js";
import { CLOSED_MODE, narrowedText } from "../../model/attributes/directory-access.js";
import type { Intent } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Warnings } from "../../model/warnings.js";
import type { PastParts } from "../../past/dependencies.js";
import { fileOf } from "../../past/past-content.js";
import { narrowingOf, UNKNOWN_GID } from "../../read/query/live-audiences.js";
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
  const made = new Map<FilePath, Access>();
  for (const { path, mode = CLOSED_MODE, rights } of parents)
    made.set(path, { mode, owner: rights?.owner ?? { uid: 0, gid: UNKNOWN_GID }, acl: rights?.acl });
  const guarded: Intent[] = [];
  for (const intent of intents) {
    const { path, kind, source, isLink } = intent;
    const isFile = kind === "ROLLBACK" && source?.from === "revision" && !isLink;
    const revision = isFile ? await parts.revisions.find(path, source.revision) : undefined;
    const { content } = revision ?? {};
    const known = content && (await sources.of(fileOf(revision)!));
    const narrowing =
      known && narrowingOf(content, "file", await sources.live.above(path, (at) => made.get(at)), known);
    if (narrowing) warnings.add(`${path} ${narrowedText(narrowing.wanted, narrowing.mode)}.`);
    guarded.push(narrowing ? { ...intent, mode: narrowing.mode } : intent);
  }
  return guarded;
}
