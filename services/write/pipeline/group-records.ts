/**
 * Builds the journal records of a group commit, in which several writes or appends to one path share one staged
 * (temporary) file. The last change is the leader, and the earlier ones are its followers. Each gets its own revision.
 */
import type { Content } from "../../model/content.js";
import { addRun, baseRange, type Delta, type Run } from "../../model/delta.js";
import type { Operation } from "../../model/operation-request.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import { NotGroupedError } from "../../storage/protocol/not-grouped.js";
import { type Group, intentOf, payloadOf } from "./group.js";

/** Identifies the previous revision, against which a change of the group is stored as a delta. */
type DeltaBase = Pick<Delta, "deltaBase" | "baseSha256">;

/**
 * Makes a record for each change of a group commit, in the order of their revisions. `whole` is the record that the
 * leader would have if it alone had made the staged file. `prefixes` are the digests of that file up to the end of each
 * follower's append.
 *
 * Each record has the whole content of its revision, or is a delta against the one before. So if a power cut keeps only
 * the first few records of a group, those still form a valid history.
 */
export function recordsOf(group: Group, whole: OperationRecord, prefixes: readonly Uint8Array[]): OperationRecord[] {
  const final = whole.changes[0] as PathChange;
  const members = [...group.followers.map(({ operation }) => operation), group.leader];
  const staged = final.content as Content;
  let sizeBytes = staged.sizeBytes - members.reduce((sum, member) => sum + payloadOf(member).length, 0);
  let base: Pick<PathChange, "baseOperation" | "baseRevision" | "backupRevision"> = final;
  let deltaBase: DeltaBase | undefined = "inline" in staged.body ? undefined : staged.body.delta;
  return members.map((member, at) => {
    const { id, requestId, identity, requestSha256, labels, traceId } = member;
    const { baseOperation, baseRevision, backupRevision } = base;
    const of = { operation: id, path: final.path, revision: final.revision + at };
    const isLeader = member === group.leader;
    const { source } = intentOf(member);
    let content: Content;
    if (source?.from === "bytes")
      content = { ...staged, sha256: source.sha256, sizeBytes: source.bytes.length, body: { inline: source.bytes } };
    else {
      const body = appended(member, staged, sizeBytes, deltaBase, isLeader, of);
      sizeBytes += payloadOf(member).length;
      content = { ...staged, sha256: isLeader ? staged.sha256 : (prefixes[at] as Uint8Array), sizeBytes, body };
    }
    base = { baseOperation: id, baseRevision: of.revision, backupRevision: of.revision };
    deltaBase &&= { deltaBase: of, baseSha256: content.sha256 };
    // Only the leader's revision becomes a live file, so followers have no inode.
    const inode = isLeader ? final.inode : 0n;
    const change = { ...final, baseOperation, baseRevision, backupRevision, revision: of.revision, content, inode };
    const own = { operation: id, requestId, identity, requestSha256, labels, traceId };
    return { ...own, timeMs: whole.timeMs, changes: [change], leader: whole.operation };
  });
}

/**
 * The stored form of the revision that `member` makes: the first `baseBytes` of the staged file, plus the bytes that
 * `member` appends.
 */
function appended(
  member: Operation,
  { body }: Content,
  baseBytes: number,
  deltaBase: DeltaBase | undefined,
  isLeader: boolean,
  of: Delta["deltaBase"],
): Content["body"] {
  const own = payloadOf(member);
  if ("inline" in body) return { inline: body.inline.subarray(0, baseBytes + own.length) };
  // The content is too large to be stored inside the record, and cannot be stored as a delta. Each member would then
  // need its own full copy, but the group has made only one. So dissolve the group, and let its members run alone.
  if (!deltaBase) throw new NotGroupedError();
  const runs: Run<"own">[] = baseRange(0, baseBytes);
  addRun(runs, { source: "own", offset: 0, length: own.length });
  const delta = { deltaBase: deltaBase.deltaBase, baseSha256: deltaBase.baseSha256, runs };
  return isLeader && "object" in body ? { ...body, delta } : { own, delta, of };
}
