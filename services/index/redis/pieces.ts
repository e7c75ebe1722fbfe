import { ownedId } from "../../model/owned-id.js";
import { pathHash } from "../../model/path.js";
import type { Announced } from "./bounds.js";
import { packOperation } from "./entry.js";
import type { IndexedRecord } from "./indexed-record.js";

/** The limits of one script call: Redis serves no other client meanwhile. */
const CHANGES_MAX = 256;
const REQUESTS_MAX = 1_024;

type Argument = string | number | Buffer;

/** Cuts records into calls of the script ANNOUNCE. */
export class Pieces {
  private readonly requests: Argument[][];
  private readonly changes: Announced[];
  /** Request ids that expire within one period leave Redis together. */
  private readonly periodMs: number;

  constructor(records: readonly IndexedRecord[], requestIdKeepMs: number) {
    this.periodMs = Math.max(1, Math.ceil(requestIdKeepMs / 2));
    // A capture has no request id.
    this.requests = records
      .filter(({ changes }) => !changes[0]?.captured)
      .map(({ identity, requestId, operation, timeMs }) => [
        ownedId(identity, requestId),
        operation,
        packOperation(operation),
        timeMs + requestIdKeepMs,
      ]);
    // Watchers get the changes in this order, so it must be oldest first on each path. Clocks of replicas may differ;
    // revisions do not.
    this.changes = records
      .flatMap((record) => record.changes.map((change) => ({ record, change })))
      .sort((left, right) => left.change.revision - right.change.revision);
  }

  /** The arguments of the next call, starting with `periodMs`, and the changes that they contain. */
  next(): { changes: Announced[]; args: Argument[]; isLast: boolean } {
    const requests = this.requests.splice(0, REQUESTS_MAX);
    // Send all request ids before any change: an indexed head implies that the request ids up to it are indexed.
    const changes = this.requests.length > 0 ? [] : this.changes.splice(0, CHANGES_MAX);
    const args = [this.periodMs, requests.length, ...requests.flat(), ...changes.flatMap(argumentsOf)];
    return { changes, args, isLast: this.requests.length + this.changes.length === 0 };
  }
}

function argumentsOf({ record: { operation, timeMs }, change: { path, revision, baseRevision } }: Announced) {
  return [pathHash(path), path, baseRevision + 1, revision, operation, packOperation(operation), timeMs];
}
