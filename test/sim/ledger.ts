import assert from "node:assert/strict";
import type { LeaseId } from "../../services/model/operation.js";

/** What a request asks for one path. */
export interface Asked {
  readonly path: string;
  readonly kind: "WRITE" | "APPEND" | "DELETE" | "ROLLBACK" | "MOVE";
  /** The content that the path should have afterwards, or what is appended. Undefined for a delete. */
  readonly content: string | undefined;
  /** The revision whose content a rollback restores. */
  readonly source?: number;
  /** The path whose file moves here. */
  readonly from?: string;
  readonly ifRevision: number | undefined;
  readonly etag: string | undefined;
  /** The content comes with the request, and not as an upload. */
  readonly isInline?: boolean;
}

/** One attempt of a request, at one replica. */
export interface Attempt {
  readonly request: Request;
  operation: string | undefined;
  outcome: "OPEN" | "COMMITTED" | "NOT_COMMITTED" | "UNKNOWN";
  reason: string;
}

export interface Request {
  readonly id: string;
  readonly asked: readonly Asked[];
  readonly attempts: Attempt[];
  /** The client lock that it names. */
  lockId?: LeaseId | undefined;
  /** What the acknowledgement said: the operation, and the revision of each path. */
  acknowledged: { operation: string; revisions: ReadonlyMap<string, number> } | undefined;
}

/** One revision, as the service reports it at the end. */
export interface Reported {
  readonly revision: number;
  readonly operation: string;
  readonly kind: string;
  readonly content: string | undefined;
  readonly epoch: number;
  readonly baseOperation: string;
  readonly requestId: string;
  readonly isCaptured: boolean;
  readonly isMinor?: boolean;
  /** The last operation of its group. */
  readonly leader: string | undefined;
}

const NONE = "-";

/**
 * Everything that callers asked for and were told, to be compared with the history at the end. It knows the promises of
 * the service, and nothing of how it works.
 */
export class Ledger {
  readonly requests = new Map<string, Request>();
  private readonly byOperation = new Map<string, Request>();
  /**
   * The contents that another program put at a path, or that a power cut made of them. Undefined stands for a delete.
   */
  private readonly outside = new Map<string, Set<string | undefined>>();
  /** What another program wrote into a file in place. A move takes that along to any path. */
  readonly inPlace = new Set<string | undefined>();
  /** Paths whose live file was last changed by another program. */
  readonly touched = new Set<string>();
  /** Paths that another program has changed since the last power cut, with no publication after it. */
  private readonly touchedSinceCut = new Set<string>();
  /** Operations that made a single new file on a network volume. They publish by a link, as a create does. */
  readonly linked = new Set<string>();
  /** For each path the operations in the order in which they were published. A power cut begins a new list. */
  private readonly published = new Map<string, string[][]>();

  /** The highest fencing token, or epoch of a change, that a caller was told for each path. */
  readonly tokens = new Map<string, number>();

  /** The client locks whose next holder has begun. */
  readonly passedOn = new Set<LeaseId | undefined>();

  begin(id: string, asked: readonly Asked[]): Request {
    const request: Request = { id, asked, attempts: [], acknowledged: undefined };
    this.requests.set(id, request);
    return request;
  }

  started(attempt: Attempt, operation: string): void {
    // The replica begins a change again only if its last operation has not committed.
    if (attempt.operation)
      attempt.request.attempts.push({ ...attempt, outcome: "NOT_COMMITTED", reason: "begun again" });
    attempt.operation = operation;
    this.byOperation.set(operation, attempt.request);
  }

  acknowledge(attempt: Attempt, operation: string, revisions: ReadonlyMap<string, number>): void {
    const { request } = attempt;
    attempt.outcome = "COMMITTED";
    const first = request.acknowledged;
    if (first) assert.equal(operation, first.operation, `I5: request ${request.id} was acknowledged as two operations`);
    request.acknowledged = { operation, revisions };
  }

  sawToken(path: string, token: number): void {
    this.tokens.set(path, Math.max(token, this.tokens.get(path) ?? 0));
  }

  newestAcknowledged(path: string): number {
    return Math.max(
      0,
      ...[...this.requests.values()].map(({ acknowledged }) => acknowledged?.revisions.get(path) ?? 0),
    );
  }

  fromOutside(path: string, content: string | undefined): void {
    this.outside.set(path, (this.outside.get(path) ?? new Set()).add(content));
    this.touched.add(path);
    this.touchedSinceCut.add(path);
  }

  publish(path: string, operation: string): void {
    const runs = this.published.get(path) ?? [[]];
    runs.at(-1)?.push(operation);
    this.published.set(path, runs);
    this.touched.delete(path);
    this.touchedSinceCut.delete(path);
  }

  /** Whether the lock that the operation names has a next holder. */
  isDeposed(operation: string): boolean {
    return this.passedOn.has(this.byOperation.get(operation)?.lockId);
  }

  isLastPublished(path: string, operation: string): boolean {
    return this.published.get(path)?.flat().at(-1) === operation;
  }

  cut(): void {
    // A slow replay may redo a path once more after another replay has ended. A cut takes that redo back, and
    // what the other program wrote is there again.
    for (const path of this.touchedSinceCut) this.touched.add(path);
    this.touchedSinceCut.clear();
    for (const runs of this.published.values()) runs.push([]);
  }

  /** Whether `content` is exactly what a request or another program wrote, and not a part or a mixture (I2). */
  isWhole(path: string, content: string): boolean {
    if (this.outside.get(path)?.has(content) || this.inPlace.has(content)) return true;
    for (const { asked } of this.requests.values())
      for (const each of asked) {
        if (each.path !== path || each.content === undefined) continue;
        if (each.content === content) return true;
        const isLast = each.kind === "APPEND" && content.endsWith(each.content);
        if (isLast && this.isWhole(path, content.slice(0, -each.content.length))) return true;
      }
    return false;
  }

  /** Whether another program ever changed or removed the file at a path. */
  wasOutside(path: string): boolean {
    return this.outside.has(path) || this.inPlace.size > 0;
  }

  wasDeleted(path: string): boolean {
    if (this.outside.get(path)?.has(undefined)) return true;
    for (const { asked } of this.requests.values())
      if (asked.some((each) => each.path === path && each.content === undefined)) return true;
    return false;
  }

  /** Compares the history of one path, oldest first, and its live file with everything that was asked and told. */
  checkPath(path: string, history: readonly Reported[], live: string | undefined): void {
    history.forEach((reported, at) => {
      assert.equal(reported.revision, at + 1, `I4: revision ${at + 1} of ${path} is missing`);
      // It records only another time, as a replay gives a file.
      if (reported.isMinor)
        assert.equal(
          reported.content,
          history[at - 1]?.content,
          `I3: minor revision ${reported.revision} changes ${path}`,
        );
      else if (reported.kind === "EXTERNAL" || reported.kind === "EXTERNAL_DELETE") {
        const isKnown = this.outside.get(path)?.has(reported.content) || this.inPlace.has(reported.content);
        assert(
          isKnown,
          `I3: revision ${reported.revision} of ${path} is called ${reported.kind}, but nobody outside did that`,
        );
      } else this.checkRevision(path, reported, history[at - 1]);
    });
    const chain = history.filter(({ kind, isCaptured }) => isCaptured || !kind.startsWith("EXTERNAL"));
    chain.forEach((reported, at) => {
      const before = chain[at - 1];
      assert.equal(
        reported.baseOperation,
        before?.operation ?? NONE,
        `I3: a revision of ${path} was lost under another`,
      );
      // A capture under an optimistic reservation takes no baton, and a group takes one.
      const mayShare = reported.isCaptured || (reported.leader !== undefined && reported.leader === before?.leader);
      assert(reported.epoch + Number(mayShare) > (before?.epoch ?? 0), `the epoch of ${path} did not grow`);
    });
    this.checkPublished(
      path,
      chain.map(({ operation }) => operation),
    );
    const newest = history.at(-1);
    if (this.inPlace.has(live)) return;
    if (!this.touched.has(path)) assert.equal(live, newest?.content, `I1/I2: the live file of ${path} is not its head`);
    else if (live !== newest?.content)
      assert(this.outside.get(path)?.has(live), `I2: nobody put at ${path} what is there`);
  }

  private checkRevision(path: string, reported: Reported, before: Reported | undefined): void {
    const request = this.byOperation.get(reported.operation);
    const asked = request?.asked.find((each) => each.path === path);
    assert(request && asked, `I3: nobody asked for ${reported.operation} on ${path}`);
    assert.equal(reported.requestId, request.id);
    const content = asked.kind === "APPEND" ? `${before?.content ?? ""}${asked.content}` : asked.content;
    assert.equal(reported.content, content, `I1/I4: revision ${reported.revision} of ${path} has other bytes`);
    const { ifRevision, etag } = asked;
    if (ifRevision === 0)
      assert.equal(before?.content, undefined, `a create of ${path} replaced revision ${before?.revision}`);
    else if (ifRevision !== undefined)
      assert.equal(before?.revision, ifRevision, `I3: ${path} was to be changed at revision ${ifRevision} only`);
    if (etag !== undefined && !etag.startsWith('"x-'))
      assert.equal(`"${before?.operation}"`, etag, `I3: ${path} was to be changed at ${etag} only`);
  }

  private checkPublished(path: string, chain: readonly string[]): void {
    for (const run of this.published.get(path) ?? []) {
      let last = -1;
      for (const operation of run) {
        const at = chain.indexOf(operation);
        if (at < 0 && this.wasUndone(operation, path)) continue;
        assert(at >= 0, `I6: ${operation} was published at ${path} and is not in its history`);
        assert(at > last, `I3: ${operation} was published at ${path} over a later revision`);
        last = at;
      }
    }
  }

  /**
   * Whether another program may have removed or replaced a created file before its owner finished the baton. Then it
   * looks like a file that was never published, and the create counts as stopped.
   */
  private wasUndone(operation: string, path: string): boolean {
    const request = this.byOperation.get(operation);
    const asked = request?.asked.find((each) => each.path === path);
    const isAcknowledged = request?.acknowledged?.operation === operation;
    const isCreate = asked?.ifRevision === 0 || this.linked.has(operation);
    return isCreate && !isAcknowledged && (this.outside.get(path)?.size ?? 0) > 0;
  }

  /** Compares every request with the operations in the histories of the paths. */
  checkRequests(committed: ReadonlyMap<string, ReadonlyMap<string, number>>): void {
    for (const request of this.requests.values()) {
      const operations = new Set<string>();
      for (const { operation, outcome, reason } of request.attempts) {
        if (operation === undefined) continue;
        const paths = committed.get(operation);
        if (paths) operations.add(operation);
        // An attempt that was answered with the outcome of an earlier one has changed nothing itself.
        if (outcome === "NOT_COMMITTED")
          assert.equal(paths, undefined, `I5: ${operation} was said not to be committed (${reason}), and is`);
        if (paths) assert.equal(paths.size, request.asked.length, `I17: ${operation} is in a part of its paths only`);
      }
      assert(operations.size <= 1, `I5: request ${request.id} was carried out as ${[...operations].join(" and ")}`);
      const { acknowledged } = request;
      if (!acknowledged) continue;
      const paths = committed.get(acknowledged.operation);
      assert(paths, `I1: ${acknowledged.operation} was acknowledged and is gone`);
      assert.deepEqual(paths, acknowledged.revisions, `I1: ${acknowledged.operation} was acknowledged as others`);
    }
  }
}
