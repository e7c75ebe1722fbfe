import { type LockEntry, LockEntrySchema, LockWaiterSchema } from "#gen/lock_service_pb.js";
import { listLeases } from "../../locks/client-locks/lease-queries.js";
import { comparePositions, type ListedLock, listing, positionOf } from "../../locks/client-locks/listing.js";
import type { ApiDependencies } from "../dependencies.js";
import { AnswerBudget, fitting } from "../grpc/answer-size.js";
import { canonicalDirectory, checkPageSize, checkVolume, refuse } from "../grpc/fields.js";
import { fromPageToken, refuseToken, toPageToken } from "../grpc/page-token.js";
import type { Rights } from "../grpc/rights.js";
import type { Handler } from "../grpc/services.js";
import { includesLock, toLock, toWaiter } from "./messages.js";
import { seenRecord, seenRows } from "./seen.js";

const WAITERS_MAX = 100;
/** The size limit for the listed waiters of one lock. It ensures that a lock and its waiters fit into one response. */
const WAITERS_BYTES_MAX = 1024 * 1024;
/** How many lock records are read concurrently. Each lock that a client holds has a record file on the volume. */
const RECORDS_PARALLEL = 16;

export const listLocks =
  (on: ApiDependencies): Handler<"listLocks"> =>
  async (request, { rights }) => {
    const { volumeName, leases } = on;
    checkVolume(request.volume, volumeName);
    const size = checkPageSize(request.pageSize);
    const path = canonicalDirectory(request.path);
    const filter = `${request.clientLocksOnly ? 1 : 0} ${path}`;
    const after = positionIn(request.pageToken, filter);
    // This form of the call asks who holds a path. A filtered answer would pass for "nobody", so it needs a right.
    const granted = request.clientLocksOnly && path !== "" ? path : undefined;
    const rows = await listLeases(leases.quorum);
    // A caller with rights only below the path may list those locks, as long as no holder of the path is left out.
    const isHeld = rows.some(
      ({ entry }) => entry.owner.isClientLock && entry.targets.some((each) => each.path === path),
    );
    if (granted && !rights.mayLock(path) && (isHeld || !rights.mayReadIn(path)))
      rights.admitNeeds([{ action: "read", path, field: "path", extent: "path" }], {});
    const all = listing(seenRows(rows, rights, granted)).filter(
      ({ line }) =>
        includesLock(line, path, request.clientLocksOnly) && (!after || comparePositions(positionOf(line), after) > 0),
    );
    const locks = await pageOf(all.slice(0, size), (listed) => entryOf(listed, on, rights, granted));
    const last = all[locks.length - 1];
    return {
      locks,
      nextPageToken:
        last && all.length > locks.length ? toPageToken(JSON.stringify([filter, ...positionOf(last.line)])) : "",
    };
  };

/** Converts as many leading locks of `all` as fit into one response. */
async function pageOf(
  all: readonly ListedLock[],
  convert: (listed: ListedLock) => ReturnType<typeof entryOf>,
): Promise<LockEntry[]> {
  const budget = new AnswerBudget();
  const locks: LockEntry[] = [];
  for (let at = 0; locks.length === at && at < all.length; at += RECORDS_PARALLEL) {
    const some = await Promise.all(all.slice(at, at + RECORDS_PARALLEL).map(convert));
    locks.push(...fitting(LockEntrySchema, some, budget));
  }
  return locks;
}

async function entryOf(
  { line, waiters, operation }: ListedLock,
  { volumeName, clientLocks }: ApiDependencies,
  rights: Rights,
  granted: string | undefined,
) {
  const { id, owner } = line.entry;
  const record = owner.isClientLock ? seenRecord(await clientLocks.records.recordOf(id), rights, granted) : undefined;
  return {
    lock: toLock(volumeName, line, record, { operation, waiters: waiters.length }),
    waiters: fitting(
      LockWaiterSchema,
      waiters.slice(0, WAITERS_MAX).map((waiter, at) => toWaiter(volumeName, waiter, at + 1)),
      new AnswerBudget(WAITERS_BYTES_MAX),
    ),
  };
}

/** Decodes the position after which the page begins. */
function positionIn(pageToken: string, filter: string): readonly [string, string] | undefined {
  const text = fromPageToken(pageToken);
  if (text === "") return undefined;
  let parts: unknown;
  try {
    parts = JSON.parse(text);
  } catch {
    parts = undefined;
  }
  if (!Array.isArray(parts) || parts.length !== 3 || !parts.every((part) => typeof part === "string")) refuseToken();
  const [of, path, id] = parts as [string, string, string];
  if (of !== filter) refuse("page_token", "belongs to another path or client_locks_only");
  return [path, id];
}
