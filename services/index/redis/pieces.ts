import { ownedId } from "../../model/owned-id.js";
import { pathHash } from "../../model/paths/path.js";
import type { Announced } from "./bounds.js";
import { packOperation } from "./entry.js";
import type { IndexedRecord } from "./indexed-record.js";

/** The most changes and request ids per script call. Redis serves no other client while a script runs. */
const CHANGES_MAX = 256;
const REQUESTS_MAX = 1_024;

type Argument = string | number | Buffer;

/**
 * Splits a batch of journal records into size-limited calls of ANNOUNCE, the Lua script that adds them to the index.
 */
export class Pieces {
  private readonly requests: Argument[][];
  private readonly changes: Announced[];
  /** The width of the time buckets in which Redis stores request ids. All ids of a bucket are deleted together. */
  private readonly periodMs: number;

  constructor(records: readonly IndexedRecord[], requestIdKeepMs: number) {
    this.periodMs = Math.max(1, Math.ceil(requestIdKeepMs / 2));
    // Skip the records of captures (scans for other programs' changes), because they have no request id.
    this.requests = records
      .filter(({ changes }) => !changes[0]?.captured)
      .map(({ identity, requestId, operation, timeMs }) => [
        ownedId(identity, requestId),
        operation,
        packOperation(operation),
        timeMs + requestIdKeepMs,
      ]);
    this.changes = basesFirst(records).flatMap((record) => record.changes.map((change) => ({ record, change })));
  }

  /** The arguments of the next call, starting with `periodMs`, and the changes that they contain. */
  next(): { changes: Announced[]; args: Argument[]; isLast: boolean } {
    const requests = this.requests.splice(0, REQUESTS_MAX);
    // Send all request ids before any change. Readers assume that once a path's revision is indexed, the request ids of
    // that revision and all earlier ones are indexed too.
    const changes = this.requests.length > 0 ? [] : this.changes.splice(0, CHANGES_MAX);
    const args = [this.periodMs, requests.length, ...requests.flat(), ...changes.flatMap(argumentsOf)];
    return { changes, args, isLast: this.requests.length + this.changes.length === 0 };
  }
}

/**
 * Sorts records topologically, so that watchers get each path's changes oldest first, and an operation's changes
 * together. It goes by revisions and not by time, because the clocks of replicas may differ.
 */
function basesFirst(records: readonly IndexedRecord[]): IndexedRecord[] {
  const bases = new Map(records.map((record) => [record, [] as IndexedRecord[]]));
  const newest = new Map<string, IndexedRecord>();
  const changes = records.flatMap((record) => record.changes.map(({ path, revision }) => ({ record, path, revision })));
  for (const { record, path } of changes.sort((left, right) => left.revision - right.revision)) {
    const base = newest.get(path);
    if (base) bases.get(record)?.push(base);
    newest.set(path, record);
  }
  const sorted = new Set<IndexedRecord>();
  const stack = records.toReversed();
  for (let top = stack.at(-1); top; top = stack.at(-1)) {
    const base = bases.get(top)?.pop();
    if (base) stack.push(base);
    else sorted.add(stack.pop() as IndexedRecord);
  }
  return [...sorted];
}

function argumentsOf({ record: { operation, timeMs }, change: { path, revision, baseRevision } }: Announced) {
  return [pathHash(path), path, baseRevision + 1, revision, operation, packOperation(operation), timeMs];
}
