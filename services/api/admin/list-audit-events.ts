import { hash } from "node:crypto";
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import { AuditCalls, type AuditEvent, AuditEventSchema } from "#gen/admin_service_pb.js";
import { ANONYMOUS } from "../../access/policy-schema.js";
import { rpcsWhere } from "../../access/rpc-table.js";
import { isWithin } from "../../model/paths/path.js";
import { type CallEntry, CHAIN } from "../../monitoring/audit/entry.js";
import { callsBefore, type EntryKey } from "../../monitoring/audit/listing.js";
import { pathMatchOf } from "../../monitoring/audit/path-match.js";
import { shownName } from "../../volume/store/history-root.js";
import type { ApiDependencies } from "../dependencies.js";
import { AnswerBudget } from "../grpc/answer-size.js";
import { canonicalDirectory, checkPageSize, checkUpdateTime, checkVolume, refuse } from "../grpc/fields.js";
import { shortNameOf } from "../grpc/method-kind.js";
import { fromPageToken, refuseToken, toPageToken } from "../grpc/page-token.js";
import type { Handler } from "../grpc/services.js";
import { SERVICES } from "../grpc/services.js";
import { toAuditEvent } from "./audit-event.js";

/** How many entries one page searches, so that a rare match does not make a call take minutes. */
const SEARCHED_MAX = 50_000;
const DAMAGED_MAX = 100;
/** Form of a page token: a digest of the filter, then the key of the last entry that was searched. */
const PAGE = new RegExp(`^([0-9a-f]{8}) (\\d{1,15}) (${CHAIN}) (\\d{1,15})$`);

const READING = new Set<string>(rpcsWhere(({ reads }) => reads !== undefined));
const LOOKUPS = new Set<string>(rpcsWhere(({ audit, reads }) => audit === "read" && !reads));
const REFUSALS = ["PERMISSION_DENIED", "UNAUTHENTICATED"];
const rpcOf = ({ method }: CallEntry): string => method.slice(method.indexOf("/") + 1);

const KINDS: Readonly<Record<AuditCalls, (call: CallEntry) => boolean>> = {
  [AuditCalls.UNSPECIFIED]: () => true,
  [AuditCalls.CONTENT_READS]: (call) => call.method === "" || READING.has(rpcOf(call)),
  [AuditCalls.WITHOUT_LOOKUPS]: (call) => REFUSALS.includes(call.status ?? "") || !LOOKUPS.has(rpcOf(call)),
};

export const listAuditEvents =
  ({ volumeName, limits, audit: { catalog, trail } }: ApiDependencies): Handler<"listAuditEvents"> =>
  async (request, { signal }) => {
    checkVolume(request.volume, volumeName);
    const { identity } = request;
    const path = canonicalDirectory(request.path);
    const method = checkMethod(request.method);
    const isOfKind = KINDS[request.calls] ?? refuse("calls", "is a value that this server does not know");
    const startMs = msOf(request.startTime, "start_time") ?? 0;
    const endMs = msOf(request.endTime, "end_time") ?? Number.MAX_SAFE_INTEGER;
    if (endMs < startMs) refuse("end_time", "must not be before start_time");
    const size = checkPageSize(request.pageSize);
    const filter = hash("sha256", JSON.stringify([path, identity, method, startMs, endMs, request.calls])).slice(0, 8);
    let last = keyOf(request.pageToken, filter) ?? { timeMs: endMs, chain: "", sequence: 0 };
    // Flush this replica's buffered audit entries, so that the listing includes them. If that fails, as on a full
    // volume, still list the entries that are already stored.
    await trail?.flush().catch(() => undefined);

    const events: AuditEvent[] = [];
    const damaged = new Set<string>();
    const budget = new AnswerBudget();
    let searched = 0;
    let nextPageToken = "";
    for await (const recorded of callsBefore(catalog, last, startMs, damaged)) {
      signal.throwIfAborted();
      const { call } = recorded;
      const isWanted = isCaller(call.identity, identity) && (method === "" || call.method === method) && isOfKind(call);
      const match = isWanted && (path === "" ? "named" : pathMatchOf(call, path));
      const event =
        match === "possible read"
          ? { ...toAuditEvent(volumeName, recorded), possibleRead: true }
          : match && toAuditEvent(volumeName, recorded, (each) => isWithin(each, path));
      if (events.length === size || ++searched > SEARCHED_MAX || (event && !budget.takes(AuditEventSchema, event))) {
        nextPageToken = toPageToken(`${filter} ${last.timeMs} ${last.chain} ${last.sequence}`);
        break;
      }
      if (event) events.push(event);
      last = recorded;
    }
    const damagedFiles = [...damaged].slice(0, DAMAGED_MAX).map((name) => shownName(catalog.volume, name));
    const recording = trail !== undefined;
    return { events, nextPageToken, damagedFiles, recording, recordingReads: recording && limits.auditReads };
  };

/** "ron" also finds "token:ron", because an empty result would wrongly suggest that he has done nothing. */
const isCaller = (identity: string, wanted: string): boolean =>
  wanted === "" || (identity || ANONYMOUS) === wanted || identity.slice(identity.indexOf(":") + 1) === wanted;

/**
 * Validates the RPC name of the filter. A misspelled name is an error, because an empty result would wrongly suggest
 * that nobody called the RPC.
 */
function checkMethod(text: string): string {
  if (text === "") return "";
  const found = SERVICES.flatMap(({ methods }) => methods).find((each) =>
    [each.name, shortNameOf(each)].includes(text),
  );
  return found ? shortNameOf(found) : refuse("method", "must name an RPC, as FileOpsService/WriteFile or WriteFile");
}

/**
 * Converts a time bound to whole milliseconds, the precision of audit entries. Rounding up keeps each entry on the same
 * side of the bound: an entry at 5 ms is before a bound of 5.3 ms, and also before 6 ms.
 */
function msOf(time: Timestamp | undefined, field: string): number | undefined {
  const ns = checkUpdateTime(time, field);
  if (ns !== undefined && ns < 0n) refuse(field, "must not be before 1970");
  return ns === undefined ? undefined : Number((ns + 999_999n) / 1_000_000n);
}

function keyOf(token: string, filter: string): EntryKey | undefined {
  if (token === "") return undefined;
  const [, itsFilter, timeMs, chain, sequence] = PAGE.exec(fromPageToken(token)) ?? [];
  if (!chain) refuseToken();
  if (itsFilter !== filter) refuse("page_token", "belongs to a request with other fields");
  return { timeMs: Number(timeMs), chain, sequence: Number(sequence) };
}
