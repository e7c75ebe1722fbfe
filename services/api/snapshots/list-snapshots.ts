import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import type { Listed, ListedSnapshot } from "@safefile/client/internal/coverage";
import {
  type CapturedState,
  CapturedStateSchema,
  type ListSnapshotsRequest,
  type ListSnapshotsResponseSchema,
  SnapshotSchema,
} from "#gen/snapshot_service_pb.js";
import { LimitExceededError } from "../../errors/index.js";
import { type SnapshotQuery, snapshotPage, snapshotsNear } from "../../history/snapshots/listing.js";
import { batchesOf } from "../../model/async/each.js";
import type { CapturedTree } from "../../model/captured-state.js";
import { isWithin } from "../../model/paths/path.js";
import { shownOf } from "../../model/paths/release.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { ApiDependencies } from "../dependencies.js";
import { ANSWER_BYTES_MAX, AnswerBudget, fitting } from "../grpc/answer-size.js";
import { canonicalDirectory, checkLabels, checkPageSize, checkVolume, refuse } from "../grpc/fields.js";
import type { Rights } from "../grpc/rights.js";
import type { Handler } from "../grpc/services.js";
import { fromToken, toToken } from "../history/page.js";
import {
  JUDGEMENT_MS_MAX,
  type ListedState,
  listedStatesOf,
  suspectsFor,
  toCapturedState,
  toOutline,
  toSnapshot,
} from "./messages.js";

/** A page token of snapshots: the id of the last one. */
const SNAPSHOT_TOKEN = /^(\d{1,16})$/;
/** A page token of captures: the `Position` of the last one. */
const CAPTURE_TOKEN = /^(-?\d{1,16}(?:\.\d+)?) (.*)$/s;
const NAME_LENGTH_MAX = 128;
/** A call without pages reads this many snapshots at a time, so that it fails before it holds all of a large volume. */
const BATCH = 1_000;

/** So many captures cannot fit into one answer. */
const WHOLE_MAX = ANSWER_BYTES_MAX / 16;

type Answer = MessageInitShape<typeof ListSnapshotsResponseSchema>;
type Filter = Partial<Pick<ListSnapshotsRequest, "labels" | "namePrefix" | "newestFirst" | "captureTime">>;
/** Orders captures, which have no id. The text tells apart those of one millisecond. */
type Position = readonly [timeMs: number, text: string];

const positionOf = ({ timeMs, operation, path }: ListedState): Position => [timeMs, `${operation ?? ""} ${path}`];
const compare = (left: Position, right: Position): number =>
  left[0] - right[0] || Number(left[1] > right[1]) - Number(left[1] < right[1]);

export const listSnapshots =
  (on: ApiDependencies): Handler<"listSnapshots"> =>
  async (request, { rights }) => {
    const { labels, namePrefix, onlyCaptures, pageSize, pageToken } = request;
    checkVolume(request.volume, on.volumeName);
    const listing = new SnapshotListing(on, canonicalDirectory(request.path), rights, request);
    const isFiltered = Object.keys(checkLabels(labels, "labels")).length > 0 || namePrefix !== "";
    if (namePrefix.length > NAME_LENGTH_MAX) refuse("name_prefix", `must have at most ${NAME_LENGTH_MAX} characters`);
    if (onlyCaptures && isFiltered) refuse("only_captures", "is not allowed with labels or name_prefix");
    if (request.captureTime && !onlyCaptures) refuse("capture_time", "is allowed only with only_captures");
    if (pageSize !== 0 || pageToken !== "") {
      const size = checkPageSize(pageSize);
      return await (onlyCaptures ? listing.pageOfCaptures(pageToken, size) : listing.pageOfSnapshots(pageToken, size));
    }
    const budget = new AnswerBudget();
    return {
      snapshots: onlyCaptures ? [] : await listing.allSnapshots(budget),
      captures: isFiltered ? [] : await listing.allCaptures(budget),
    };
  };

/** What ListSnapshots has for `path`, as far as it counts for the coverage. That may be 100,000 snapshots. */
export const listedAt = (on: ApiDependencies, path: string, rights: Rights): Promise<Listed> =>
  new SnapshotListing(on, path, rights, {}).outline();

/**
 * The snapshots and captures at, above and below `path` that a caller may see. If `path` is a symlink to
 * `<path>.releases/N`, the snapshots of those releases are included.
 */
class SnapshotListing {
  /** All batches of a call share one limit on the wait for their judgement. */
  private readonly judgedByMs = performance.now() + JUDGEMENT_MS_MAX;

  constructor(
    private readonly on: ApiDependencies,
    private readonly path: string,
    private readonly rights: Rights,
    private readonly filter: Filter,
  ) {}

  async pageOfSnapshots(token: string, size: number): Promise<Answer> {
    const [id] = fromToken(token, SNAPSHOT_TOKEN) ?? [];
    const found = await this.snapshots({ afterId: id === undefined ? undefined : Number(id), limit: size + 1 });
    const snapshots = fitting(SnapshotSchema, await this.messagesOf(found.slice(0, size)));
    const hasMore = snapshots.length < found.length;
    return { snapshots, nextPageToken: hasMore ? toToken([found[snapshots.length - 1]!.id]) : "" };
  }

  async pageOfCaptures(token: string, size: number): Promise<Answer> {
    const [timeMs, text = ""] = fromToken(token, CAPTURE_TOKEN) ?? [];
    const found = await this.captures(size + 1, timeMs === undefined ? undefined : [Number(timeMs), text]);
    const captures = fitting(CapturedStateSchema, found.slice(0, size).map(toCapturedState));
    const hasMore = captures.length < found.length;
    return { captures, nextPageToken: hasMore ? toToken(positionOf(found[captures.length - 1]!)) : "" };
  }

  async allSnapshots(budget: AnswerBudget) {
    const all: MessageInitShape<typeof SnapshotSchema>[] = [];
    for (let afterId: number | undefined; ; ) {
      const found = await this.snapshots({ afterId, limit: BATCH });
      const messages = fitting(SnapshotSchema, await this.messagesOf(found), budget);
      if (messages.length < found.length) refuseWhole();
      all.push(...messages);
      if (found.length < BATCH) return all;
      afterId = found.at(-1)!.id;
    }
  }

  async allCaptures(budget: AnswerBudget) {
    return (await this.captures(WHOLE_MAX)).map((state) => {
      const message = create(CapturedStateSchema, toCapturedState(state));
      return budget.takes(CapturedStateSchema, message) ? message : refuseWhole();
    });
  }

  /** It has only the newest capture of each tree. */
  async outline(): Promise<Listed> {
    const { rights } = this;
    const found: (ListedSnapshot & { readonly id: number })[] = [];
    for await (const batch of batchesOf(snapshotsNear(await this.on.history.catalog(), this.path), BATCH)) {
      const shown = batch.filter(({ path }) => this.shows(path));
      const isSuspect = await this.suspectsAmong(shown);
      for (const each of shown) found.push({ id: each.id, ...toOutline(each, rights, isSuspect) });
    }
    const captures: CapturedState[] = [];
    for await (const tree of this.capturedTrees())
      for (const state of listedStatesOf([tree])
        .sort((left, right) => left.lastMs - right.lastMs)
        .slice(-1))
        captures.push(create(CapturedStateSchema, toCapturedState(state)));
    return { snapshots: found.sort((left, right) => left.id - right.id), captures };
  }

  private suspectsAmong(snapshots: readonly Snapshot[]) {
    return suspectsFor(this.on, this.rights, snapshots, Math.max(0, this.judgedByMs - performance.now()));
  }

  private shows(tree: string): boolean {
    return this.rights.mayKnowSnapshots(tree) && (this.isAsked(tree) || this.isAsked(shownOf(tree)?.path ?? tree));
  }

  /**
   * A caller may see that a snapshot exists without being allowed to see its path. So the filter matches only if the
   * caller may read `path` or the snapshot's path. Otherwise it could find the hidden path by trying filters.
   */
  private isAsked(tree: string): boolean {
    const { path, rights } = this;
    if (path === "") return true;
    return (isWithin(path, tree) || isWithin(tree, path)) && (rights.mayRead(tree) || rights.mayRead(path));
  }

  private async snapshots(page: Pick<SnapshotQuery, "afterId" | "limit">): Promise<Snapshot[]> {
    const { namePrefix = "", newestFirst } = this.filter;
    const wanted = Object.entries(this.filter.labels ?? {});
    const accepts = ({ name, labels, path: tree }: Snapshot): boolean =>
      name.startsWith(namePrefix) && wanted.every(([key, value]) => labels?.[key] === value) && this.shows(tree);
    const query = { ...page, tree: this.path, namePrefix, accepts, isNewestFirst: newestFirst };
    return await snapshotPage(await this.on.history.catalog(), query);
  }

  private async messagesOf(snapshots: readonly Snapshot[]) {
    if (snapshots.length === 0) return [];
    const isSuspect = await this.suspectsAmong(snapshots);
    // Only the content time of the service's own snapshots depends on captures.
    const catalog = await this.on.history.catalog();
    const capturesOf = ({ role, path }: Snapshot) =>
      role && role.is !== "restore point" ? catalog.capturesAbove(path) : [];
    return await Array.fromAsync(snapshots, async (each) =>
      toSnapshot(each, this.rights, isSuspect, await capturesOf(each)),
    );
  }

  /** The first `limit` captures after a position. It holds at most twice as many. */
  private async captures(limit: number, after?: Position): Promise<ListedState[]> {
    const { newestFirst, captureTime } = this.filter;
    const direction = newestFirst ? -1 : 1;
    const wantedMs = captureTime && timestampMs(captureTime);
    const found: { state: ListedState; position: Position }[] = [];
    const keepFirst = () =>
      found.sort((left, right) => direction * compare(left.position, right.position)).splice(limit);
    for await (const tree of this.capturedTrees()) {
      for (const state of listedStatesOf([tree])) {
        const position = positionOf(state);
        if (wantedMs !== undefined && Math.round(state.timeMs) !== wantedMs) continue;
        if (!after || direction * compare(position, after) > 0) found.push({ state, position });
      }
      if (found.length > 2 * limit) keepFirst();
    }
    keepFirst();
    return found.map(({ state }) => state);
  }

  private async *capturedTrees(): AsyncGenerator<CapturedTree> {
    for await (const tree of (await this.on.history.catalog()).capturesAround(this.path))
      if (this.isAsked(tree.path) && this.rights.mayReadAll(tree.path)) yield tree;
  }
}

function refuseWhole(): never {
  throw new LimitExceededError({
    field: "answer",
    limit: `${ANSWER_BYTES_MAX} bytes for a listing without pages`,
    advice: "set page_size, and follow next_page_token",
  });
}
