import type { MessageInitShape } from "@bufbuild/protobuf";
import { EntryState, type GetStatusResponseSchema } from "#gen/capture_service_pb.js";
import { FileType } from "#gen/common_pb.js";
import type { StatusCounts, StatusEvent } from "../../capture/status.js";
import { meaningOf } from "../../errors/index.js";
import { concerns, openDamageOf } from "../../integrity/verify/known-damage.js";
import { codeOf } from "../../volume/volume.js";
import type { ApiDependencies } from "../dependencies.js";
import { refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { coverageAt, schedulesFor } from "./coverage.js";
import { shownExcludes, toProblem, toRoom } from "./messages.js";
import { readTree } from "./tree.js";
import { SafetyVerdict } from "./verdict.js";

const STATES = { new: EntryState.UNPROTECTED, changed: EntryState.CHANGED, deleted: EntryState.DELETED };
const TYPES = { file: FileType.FILE, directory: FileType.DIRECTORY, symlink: FileType.SYMLINK };

/** An error of the disk, its server or the host says nothing about the tree, so it must not become a verdict. */
function unlessVolumeFails(error: unknown): undefined {
  if (["damaged", "disconnected", "exhausted"].includes(meaningOf(codeOf(error) ?? "") ?? "")) throw error;
  return undefined;
}
const ROOT_BEHIND = "the history root is behind, so the newest changes would be lost with the disk of the files";
const DAMAGED =
  "a revision or a file has damage that is not repaired; `safefile verify` lists it, and ends this warning once it is gone. `safefile close-incident` accepts a loss";

/**
 * Handles GetStatus, which compares a live tree with its history. The RPC requires read access to the whole tree, and
 * ends if that is revoked. So entries need no filtering by access rights.
 */
export const getStatus = (on: ApiDependencies): Handler<"getStatus"> =>
  async function* (request, { rights, signal }) {
    if (request.entriesMax < 0) refuse("entries_max", "must not be negative");
    const { path: tree, exclude: asked } = await readTree(on, request);
    const exclude = await on.schedules.withStored(tree, asked);
    const storedExclude = shownExcludes(exclude.slice(asked.length), rights);
    const excludeWarnings = await on.excludeCheck.warningsOfText(tree, asked);
    const entriesMax = request.entriesMax || Number.POSITIVE_INFINITY;
    // The coverage says which schedules and captures protect the tree. If it cannot be read, for example because a job
    // record is damaged, still compare the tree, but do not report it as safe.
    const coverage = await schedulesFor(on, rights)
      .then((schedules) => coverageAt(on, tree, schedules, rights))
      .catch(unlessVolumeFails);
    const verdict = new SafetyVerdict(tree, coverage);
    const onEntry = verdict.add.bind(verdict);
    for await (const event of on.status.of({ tree, exclude, fold: request.fold, entriesMax, signal, onEntry })) {
      if ("summary" in event) {
        const { summary, isGone: gone, room, outlook } = event;
        const judged = verdict.of(summary, gone, await on.history.snapshots());
        const damageKnown = (await openDamageOf(on.incidents)).some((each) => concerns(each, tree));
        const troubles = [...(damageKnown ? [DAMAGED] : []), ...(on.rootLag?.isBehind ? [ROOT_BEHIND] : [])];
        const restorable = {
          safe: judged.safe && outlook.directoriesUnrestorable === 0 && troubles.length === 0,
          damageKnown,
          directoriesUnrestorable: BigInt(outlook.directoriesUnrestorable),
          restoreWarnings: [...troubles, ...outlook.warnings],
        };
        const value = {
          ...toCounts(summary),
          ...judged,
          ...restorable,
          room: toRoom(room),
          gone,
          storedExclude,
          excludeWarnings,
        };
        yield { event: { case: "summary", value } };
      } else yield { event: toEvent(event) };
    }
  };

function toEvent(
  event: Exclude<StatusEvent, { summary: unknown }>,
): MessageInitShape<typeof GetStatusResponseSchema>["event"] {
  if ("problem" in event) return { case: "problem", value: toProblem(event.problem) };
  if ("progress" in event) return { case: "progress", value: toCounts(event.progress) };
  const { path, state, type, sizeBytes, entriesBelow, isUnsteady } = event.entry;
  const sizes = { sizeBytes: BigInt(sizeBytes), entriesBelow: BigInt(entriesBelow) };
  return { case: "entry", value: { path, state: STATES[state], type: TYPES[type], ...sizes, unsteady: isUnsteady } };
}

const toCounts = (counts: StatusCounts) => ({
  entriesExamined: BigInt(counts.examined),
  entriesUnprotected: BigInt(counts.new),
  entriesChanged: BigInt(counts.changed),
  entriesDeleted: BigInt(counts.deleted),
  entriesUnsteady: BigInt(counts.unsteady),
  entriesFailed: BigInt(counts.failed),
  entriesSkipped: BigInt(counts.skipped),
  sizeBytes: BigInt(counts.sizeBytes),
});
