import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { RemainingReason, RemainingRevisionSchema, RevisionRangeSchema } from "#gen/recovery_service_pb.js";
import { BackupVersionError, PathNotFoundError } from "../../errors/index.js";
import type { ApiDependencies } from "../dependencies.js";
import { AnswerBudget, fitting } from "../grpc/answer-size.js";
import { canonicalPath, checkPosition, checkVolume, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { toRanges } from "./retention-policies.js";

const UNREACHED_MAX = 100;

export const purgeRevisions =
  ({ volumeName, history, restores, revisions, mirror }: ApiDependencies): Handler<"purgeRevisions"> =>
  async (request, { signal, rights, audit }) => {
    const { recursive: isRecursive, keepLive: keepsLive, dryRun } = request;
    checkVolume(request.volume, volumeName);
    const path = canonicalPath(request.path);
    const revision = checkPosition(request.revision, "revision");
    if (revision > 0 && isRecursive) refuse("revision", "is not allowed with recursive");
    if (revision > 0 && keepsLive) refuse("revision", "is not allowed with keep_live");
    if (!(await restores.isKnown(path))) throw new PathNotFoundError({ path });
    const head = revision > 0 ? (await revisions.head(path))?.change : undefined;
    if (revision > (head?.revision ?? 0)) throw new BackupVersionError({ path, revision });
    if (revision === head?.revision)
      refuse(
        "revision",
        head.content
          ? "is the newest one, which stays; overwrite or delete the file first, through the service"
          : "is the newest one, and has no content; without a revision, a purge removes a deleted path altogether",
        head.content ? undefined : "content",
      );
    const purged = await history.purge({ path, revision, isRecursive, keepsLive, dryRun, signal });
    if (purged.removed.revisions + purged.removed.paths === 0) audit?.changesNothing();
    const { runs, isTruncated } = purged.removed.list();
    const ranges = toRanges(runs.filter((run) => rights.mayRead(run.path)));
    const left = purged.remaining
      .filter((each) => rights.mayRead(each.path))
      .map((each) => ({
        path: each.path,
        revision: BigInt(each.revision),
        reason: RemainingReason[each.reason],
        snapshots: [...each.snapshots],
      }));
    // Fill the response with the revisions that the purge could not remove first. If it is too large, the list of
    // removed revisions is then the one to be truncated.
    const budget = new AnswerBudget();
    const remaining = fitting(RemainingRevisionSchema, left, budget);
    const removed = fitting(RevisionRangeSchema, ranges, budget);
    const hidden = purged.remaining.length - left.length;
    const names = purged.formerPaths.map((each) => (rights.mayRead(each) ? each : "a path that you may not read"));
    const former = [...new Set(names)].map(
      (name) => `The revisions from before a move stay at ${name}, until that is purged.`,
    );
    return {
      complete: purged.remaining.length + purged.unreached.length === 0,
      revisionsRemoved: BigInt(purged.removed.revisions),
      bytesRemoved: BigInt(purged.removed.sizeBytes),
      pathsForgotten: BigInt(purged.removed.paths),
      removed,
      remaining,
      unreached: purged.unreached.slice(0, UNREACHED_MAX),
      warnings: [
        ...purged.warnings,
        ...former,
        ...(hidden > 0 ? ["Revisions remain at paths that you may not read."] : []),
      ],
      ...(mirror && { mirrorLeaveTime: timestampFromMs(mirror.leaveMs) }),
      truncated:
        isTruncated || purged.hasMoreRemaining || removed.length < ranges.length || remaining.length < left.length,
    };
  };
