import type { MessageInitShape } from "@bufbuild/protobuf";
import { EntryState, type GetStatusResponseSchema, Protection, VerdictLevel } from "#gen/capture_service_pb.js";
import { FileType } from "#gen/common_pb.js";
import type { StatusCounts, StatusEvent } from "../../capture/status.js";
import type { ApiDependencies } from "../dependencies.js";
import { refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { coveredAt } from "../verdict/capture-findings.js";
import { toComparisonToken } from "../verdict/comparison.js";
import { fileFindings } from "../verdict/file-findings.js";
import { unlessVolumeFails } from "../verdict/finding.js";
import { DAMAGED } from "../verdict/incident-findings.js";
import { ROOT_BEHIND } from "../verdict/service-findings.js";
import { Tally } from "../verdict/tally.js";
import { isSafe, verdictOn } from "../verdict/verdict.js";
import { shownExcludes, toProblem, toRoom } from "./messages.js";
import { readTree } from "./tree.js";

const STATES = { new: EntryState.UNPROTECTED, changed: EntryState.CHANGED, deleted: EntryState.DELETED };
const TYPES = { file: FileType.FILE, directory: FileType.DIRECTORY, symlink: FileType.SYMLINK };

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
    // If the coverage cannot be read, for example because a job record is damaged, still compare the tree.
    const { shown = [], hidden = [] } = (await coveredAt(on, [tree], rights).catch(unlessVolumeFails)) ?? {};
    const tally = new Tally(new Set([...shown, ...hidden].filter(({ schedule }) => schedule).map(({ path }) => path)));
    const onEntry = tally.add.bind(tally);
    const startMs = Date.now();
    for await (const event of on.status.of({ tree, exclude, fold: request.fold, entriesMax, signal, onEntry })) {
      if ("summary" in event) {
        const { summary: counts, isGone: gone, room, outlook } = event;
        const protection = gone ? Protection.GONE : tally.protectionOf(counts);
        const hasExcludes = exclude.length > 0;
        const comparison = { tree, startMs, endMs: Date.now(), protection, counts, hasExcludes, outlook };
        const judged = { trees: [tree], files: fileFindings(comparison), asOfMs: startMs };
        const verdict = await verdictOn(on, judged, { rights, signal });
        const troubles = [DAMAGED, ROOT_BEHIND].filter((each) => verdict.findings.some(({ text }) => text === each));
        const value = {
          ...toCounts(counts),
          protection,
          verdict,
          comparisonToken: toComparisonToken(comparison),
          safe: isSafe(verdict),
          alarmOpen: verdict.level === VerdictLevel.ALARM,
          damageKnown: troubles.includes(DAMAGED),
          directoriesUnrestorable: BigInt(outlook.directoriesUnrestorable),
          restoreWarnings: [...troubles, ...outlook.warnings],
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
