// ListPast lists a directory as it was at a *point* in history: a time, an operation or a snapshot. Files that other
// programs wrote are known only from *captures*, the scans that record a tree. A capture may miss some paths.

import { randomBytes } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { type ListPastRequest, ListPastResponseSchema, PathNoteSchema } from "#gen/history_service_pb.js";
import { type FilePath, parentOf } from "../../model/paths/path.js";
import { noteOn, uncapturedIn, withCaptures } from "../../past/lacking.js";
import { type ListingPosition, PastListing } from "../../past/past-listing.js";
import { readerWalk } from "../../past/reader-walk.js";
import { isEntry, type PastState } from "../../past/state.js";
import type { Point } from "../../read/query/timeline.js";
import type { ApiDependencies } from "../dependencies.js";
import { AnswerBudget } from "../grpc/answer-size.js";
import { canonicalDirectory, checkPageSize, checkVolume, refuse } from "../grpc/fields.js";
import type { Rights } from "../grpc/rights.js";
import type { Handler } from "../grpc/services.js";
import { sentenceOf, toListedEntry } from "./messages.js";
import { checkPagePosition, fromToken, PAGE_MS_MAX, toToken } from "./page.js";
import { requiredPoint } from "./stat-past.js";

/**
 * The form of a page token. It has five fields: the listing's id, the point's time, and the `openDepth`, `doubtDepth`
 * and `after` of the `ListingPosition` at which to resume. `after` is a path's bytes, read as Latin-1.
 */
const TOKEN = /^([\w-]{16}) (-?\d{1,16}) (\d{1,5}) (-?\d{1,5}) ([\0-\xff]+)$/;

const uncapturedBy = ({ snapshot }: Point): string =>
  `${snapshot ? "The snapshot has not captured it, so it" : "The capture has left it out, so that state"} may lack what other programs had written there.`;
const moreLeftOut = (count: number): string =>
  `The capture has left out ${count} more of its paths. Those that are gone by now may be missing here.`;
/**
 * The most paths missed by a capture that a response reports in `unknown`, and likewise in `notes`. This many fit into
 * the message beside a full page, even with the longest paths.
 */
const NOTES_MAX = 20;

const EMPTY = create(ListPastResponseSchema);
/** `create` would cost as much as the entry that follows. */
const nothingAdded = (): typeof EMPTY => ({ ...EMPTY, files: [], unknown: [], notes: [] });

export const listPast =
  (dependencies: ApiDependencies): Handler<"listPast"> =>
  async (request, context) => {
    const { volumeName, past } = dependencies;
    checkVolume(request.volume, volumeName);
    const path = canonicalDirectory(request.path);
    const size = checkPageSize(request.pageSize);
    const [id = randomBytes(12).toString("base64url"), timeMs, open, doubt, position] =
      fromToken(request.pageToken, TOKEN) ?? [];
    const after = position === undefined ? undefined : checkPagePosition(Buffer.from(position, "latin1"), path);
    const point = await pointOf(dependencies, path, request.point, context.rights, timeMs);
    if (after && point.snapshot && point.timeMs !== Number(timeMs))
      refuse("page_token", "belongs to an earlier snapshot of that name");
    const walk = readerWalk(past, path, [point], context, id);
    const listing = new PastListing(past, walk, point, context, request.recursive ? Number.POSITIVE_INFINITY : 1);

    const untilMs = performance.now() + PAGE_MS_MAX;
    const page = create(ListPastResponseSchema);
    const budget = new AnswerBudget();
    const uncaptured = (await uncapturedIn(path, point)).filter((each) => context.rights.mayRead(each));
    // Paths that the capture missed make the listing incomplete, so they are reported in `unknown`. If the snapshot was
    // deliberately made without a capture, they are reported only in `notes`.
    const lacking = uncaptured.filter(
      (each) =>
        point.snapshot?.hasCapture !== false &&
        (request.recursive || each === path || parentOf(each as FilePath) === path),
    );
    const named = (paths: string[]) =>
      paths.slice(0, NOTES_MAX).map((path) => create(PathNoteSchema, { path, note: uncapturedBy(point) }));
    const reported = new Set(lacking.slice(0, NOTES_MAX));
    if (!after)
      [page.unknown, page.notes] = [named(lacking), named(uncaptured.filter((each) => !lacking.includes(each)))];
    if (!after && lacking.length > NOTES_MAX)
      page.unknown.push(create(PathNoteSchema, { path, note: moreLeftOut(lacking.length - NOTES_MAX) }));
    if (!after) page.pointNote = noteOn(point, { tree: path, mayRead: (each) => context.rights.mayRead(each) });
    /**
     * The entries that are not yet part of `page`. The listing yields its entries in steps, and can be resumed only
     * after a step that has a `position`. So entries are buffered here until such a step, and then `take` moves them.
     */
    let added = nothingAdded();
    let last: ListingPosition | undefined;
    const take = (): void => {
      page.files.push(...added.files);
      page.unknown.push(...added.unknown);
      page.notes.push(...added.notes);
      added = nothingAdded();
    };
    const endAt = ({ openDepth, doubtDepth, after }: ListingPosition) => {
      page.nextPageToken = toToken([id, Math.trunc(point.timeMs), openDepth, doubtDepth, after]);
      return page;
    };
    const from = after && { after: after.toString("latin1"), openDepth: Number(open), doubtDepth: Number(doubt) };
    const add = (states: readonly PastState[]): void => {
      for (const state of states) {
        const noted = (note: string) => create(PathNoteSchema, { path: state.path, note });
        if (!isEntry(state)) {
          if (!reported.has(state.path)) added.unknown.push(noted(sentenceOf(state.why)));
          continue;
        }
        if (state.path !== path || state.file.type !== "directory") added.files.push(toListedEntry(volumeName, state));
        if (state.note) added.notes.push(noted(state.note));
      }
    };
    for await (const run of listing.steps(from, lacking.length > 0))
      for (const { states, position } of run) {
        add(states);
        if (!position) continue;
        const count = added.files.length + added.unknown.length;
        const isOver = page.files.length + page.unknown.length + count > size;
        if (count > 0 && (!budget.takes(ListPastResponseSchema, added) || isOver) && last) return endAt(last);
        take();
        last = position;
        if (performance.now() > untilMs) return endAt(last);
      }
    take();
    return page;
  };

/**
 * Resolves the requested point. For an operation, computing the time means visiting all its paths. So only the first
 * page does that, and later pages take `timeMs` from their page token.
 */
async function pointOf(
  on: ApiDependencies,
  path: FilePath | "",
  wanted: ListPastRequest["point"],
  rights: Rights,
  timeMs: string | undefined,
): Promise<Point> {
  const operation = timeMs && wanted?.kind.case === "operation" && (await on.restores.recordOf(wanted.kind.value));
  if (operation)
    return withCaptures({ timeMs: Number(timeMs), askedMs: Date.now(), operation }, path, await on.history.catalog());
  return await requiredPoint(on, path, wanted, rights);
}
