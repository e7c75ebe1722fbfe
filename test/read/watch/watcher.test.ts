import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { ChangeHint, ChangesPage, ChangesReader, FeedPosition } from "../../../services/index/redis/changes.js";
import { Emitter } from "../../../services/model/async/emitter.js";
import type { OperationId } from "../../../services/model/operation.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { OperationRecord, PathChange } from "../../../services/model/record.js";
import { ChangeChains } from "../../../services/read/watch/chains.js";
import { Feed } from "../../../services/read/watch/feed.js";
import { Inbox } from "../../../services/read/watch/inbox.js";
import { isInScope, type WatchScope } from "../../../services/read/watch/scope.js";
import { type WatchEvent, Watcher } from "../../../services/read/watch/watcher.js";
import { type Head, MissingRecordError } from "../../../services/storage/protocol/heads.js";

const PATH = "p" as FilePath;
const LOG = { generation: "g", run: "r" };
const operationOf = (revision: number) => `01JZZZZZZZZZZZZZZZZZZZZZZZ.${revision}` as OperationId;

/**
 * A path with `newest` revisions. Each was made by the operation of the same number; `external` is an outside change.
 */
function history(newest: number, external?: number) {
  const headAt = async (path: FilePath, operation: OperationId): Promise<Head | undefined> => {
    if (operation === "-") return undefined;
    const revision = Number(operation.split(".")[1]);
    if (path !== PATH || revision > newest || revision === external) throw new MissingRecordError(operation);
    const found = revision - 1 === external;
    const base = revision - (found ? 2 : 1);
    const change: Partial<PathChange> = {
      path,
      kind: "WRITE",
      revision,
      baseRevision: base,
      baseOperation: base > 0 ? operationOf(base) : ("-" as OperationId),
      external: found ? { deleted: true } : undefined,
    };
    const record: Partial<OperationRecord> = { operation, timeMs: 0, labels: {}, changes: [change as PathChange] };
    return { record: record as OperationRecord, change: change as PathChange };
  };
  return new ChangeChains({ head: (path) => headAt(path, operationOf(newest)) }, { headAt, gapsOf: async () => [] });
}

const hint = (sequence: number, revision: number, path = PATH): ChangeHint => ({
  sequence,
  path,
  revision,
  operation: operationOf(revision),
});

/** A log of changes that the test writes, read in the same way as the one in Redis. */
class Log {
  hints: ChangeHint[] = [];
  position: FeedPosition = { ...LOG, sequence: 0 };

  async end(): Promise<FeedPosition> {
    return { ...this.position, sequence: this.hints.at(-1)?.sequence ?? 0 };
  }

  async after(from: FeedPosition, count: number): Promise<ChangesPage | undefined> {
    await new Promise((resolve) => setTimeout(resolve, 1));
    if (from.generation !== this.position.generation || from.run !== this.position.run) return undefined;
    const hints = this.hints.filter(({ sequence }) => sequence > from.sequence).slice(0, count);
    const missed = hints.length > 0 && hints[0]?.sequence !== from.sequence + 1;
    return { hints, captures: [], position: { ...from, sequence: hints.at(-1)?.sequence ?? from.sequence }, missed };
  }

  close(): void {}
}

const LIMITS = { watchBufferMax: 10, watchHeartbeatMs: 5 };

/** Watches from `from` and calls `add` when the watch is live. Returns all events until there are no more. */
async function said(
  t: TestContext,
  chains: ChangeChains,
  log: Log,
  add: (log: Log) => void,
  from?: FeedPosition,
): Promise<{ events: WatchEvent[]; texts: string[]; problems: unknown[] }> {
  const problems: unknown[] = [];
  const feed = new Feed({ followChanges: () => log, missing: new Emitter() }, (error) => problems.push(error));
  const stop = new AbortController();
  t.after(() => stop.abort());
  const watcher = new Watcher(
    feed,
    log as unknown as ChangesReader,
    chains,
    { path: "", recursive: true },
    LIMITS,
    (error) => problems.push(error),
  );
  const events: WatchEvent[] = [];
  let isLive = false;
  for await (const event of watcher.run(from, stop.signal)) {
    if (event.kind === "heartbeat" && !isLive) {
      isLive = true;
      add(log);
      continue;
    }
    if (event.kind === "heartbeat" && event.position.sequence >= (log.hints.at(-1)?.sequence ?? 0)) break;
    if (event.kind !== "heartbeat") events.push(event);
  }
  stop.abort();
  const texts = events.map((event) => (event.kind === "change" ? `r${event.revision.revision}` : event.kind));
  return { events, texts, problems };
}

test("late and repeated hints change neither the order nor the events", async (t) => {
  const { texts } = await said(t, history(6), new Log(), (log) => {
    log.hints = [hint(1, 1), hint(2, 3), hint(3, 2), hint(4, 3), hint(5, 4), hint(6, 1), hint(7, 6), hint(8, 5)];
  });
  assert.deepEqual(texts, ["r1", "r2", "r3", "r4", "r5", "r6"]);
});

test("changes that find no room in the inbox come from the log", async (t) => {
  const numbers = Array.from({ length: 3 * LIMITS.watchBufferMax }, (_, at) => at + 1);
  const { texts } = await said(t, history(numbers.length), new Log(), (log) => {
    log.hints = numbers.map((number) => hint(number, number));
  });
  assert.deepEqual(
    texts,
    numbers.map((number) => `r${number}`),
  );
});

test("an outside change is reported before the change that found it, and a token between the two repeats both", async (t) => {
  const { texts, events } = await said(t, history(3, 2), new Log(), (log) => {
    log.hints = [hint(1, 1), hint(2, 3)];
  });
  assert.deepEqual(texts, ["r1", "r2", "r3"]);
  assert.deepEqual(
    events.map(({ position }) => position.sequence),
    [1, 1, 2],
  );
});

test("I8: a hint that the volume does not confirm is not reported", async (t) => {
  const { texts, problems } = await said(t, history(3), new Log(), (log) => {
    const forged = { ...hint(2, 2), operation: operationOf(3) };
    log.hints = [hint(1, 9), forged, hint(3, 2), hint(4, 1, "other" as FilePath)];
  });
  assert.deepEqual(texts, ["r2"]);
  assert.equal(problems.length, 3);
});

test("a watch continues after its token, but a token of another log, or one that is too old, gets a gap", async (t) => {
  const log = (): Log => Object.assign(new Log(), { hints: [hint(7, 1), hint(8, 2), hint(9, 3)] });
  const nothing = (): void => undefined;
  const from = (sequence: number, other = {}): FeedPosition => ({ ...LOG, sequence, ...other });
  assert.deepEqual((await said(t, history(3), log(), nothing, from(7))).texts, ["r2", "r3"]);
  assert.deepEqual((await said(t, history(3), log(), nothing, from(9))).texts, []);
  assert.deepEqual((await said(t, history(3), log(), nothing, from(6))).texts, ["r1", "r2", "r3"]);
  assert.deepEqual((await said(t, history(3), log(), nothing, from(5))).texts, ["gap", "r1", "r2", "r3"]);
  assert.deepEqual((await said(t, history(3), log(), nothing, from(10))).texts, ["gap"]);
  assert.deepEqual((await said(t, history(3), log(), nothing, from(7, { run: "s" }))).texts, ["gap"]);
  assert.deepEqual((await said(t, history(3), log(), nothing, from(7, { generation: "h" }))).texts, ["gap"]);
});

test("when the log is replaced during a watch, there is one gap", async (t) => {
  const log = new Log();
  const { texts } = await said(t, history(9), log, () => {
    log.hints = [hint(1, 8)];
    log.position = { ...LOG, run: "s", sequence: 0 };
  });
  assert.deepEqual(texts, ["gap"]);
});

test("the queue for a slow watcher is bounded, and one place in the log stands for everything that did not fit", () => {
  const inbox = new Inbox({ path: "", recursive: true }, 10);
  const hints = Array.from({ length: 1_000 }, (_, at) => hint(at + 1, at + 1));
  inbox.hear(hints.slice(0, 10), { ...LOG, sequence: 10 });
  for (let at = 10; at < 1_000; at++) inbox.hear([hints[at]!], { ...LOG, sequence: at + 1 });
  const taken = [];
  for (let next = inbox.take(); next; next = inbox.take()) taken.push(next);
  const rest = { after: { ...LOG, sequence: 10 }, until: 1_000 };
  assert.deepEqual(taken, [...hints.slice(0, 10).map((each) => ({ hint: each })), rest]);
});

test("a watch covers its path and the direct entries, or everything below", () => {
  const scope = (path: string, recursive: boolean): WatchScope => ({ path: path as FilePath, recursive });
  const covered = (where: WatchScope, ...paths: string[]) => paths.map((path) => isInScope(where, path as FilePath));
  assert.deepEqual(covered(scope("", false), "a", "a/b"), [true, false]);
  assert.deepEqual(covered(scope("", true), "a", "a/b/c"), [true, true]);
  assert.deepEqual(covered(scope("a", false), "a", "a/b", "a/b/c", "ab", "b"), [true, true, false, false, false]);
  assert.deepEqual(covered(scope("a", true), "a", "a/b", "a/b/c", "ab/c", "b"), [true, true, true, false, false]);
});

test("each operation ends once, also if it is filled in, or the log has only a part of it", async () => {
  const other = "q" as FilePath;
  /** Each operation changes both paths. */
  const headAt = async (path: FilePath, operation: OperationId): Promise<Head | undefined> => {
    const revision = Number(operation.split(".")[1]);
    const base = { baseRevision: revision - 1, baseOperation: operationOf(revision - 1) };
    const changes = [PATH, other].map((each) => ({ path: each, kind: "WRITE", revision, ...base }) as PathChange);
    const record: Partial<OperationRecord> = { operation, timeMs: 0, labels: {}, changes };
    return { record: record as OperationRecord, change: changes[Number(path === other)] as PathChange };
  };
  const chains = new ChangeChains({ head: (path) => headAt(path, operationOf(4)) }, { headAt, gapsOf: async () => [] });
  const log = new Log();
  log.hints = [hint(1, 1, other), hint(2, 1), hint(3, 3), hint(4, 2, other), hint(5, 3, other), hint(6, 4, other)];
  const feed = new Feed({ followChanges: () => log, missing: new Emitter() }, assert.ifError);
  const watcher = new Watcher(
    feed,
    log as unknown as ChangesReader,
    chains,
    { path: "", recursive: true },
    LIMITS,
    assert.ifError,
  );
  const texts: string[] = [];
  for await (const event of watcher.run({ ...LOG, sequence: 0 }, AbortSignal.timeout(30_000))) {
    if (event.kind !== "change") continue;
    const { path, revision } = event.revision;
    if (texts.push(`${path}${revision}${(await event.endsOperation()) ? "." : ""}`) === 8) break;
  }
  assert.deepEqual(texts, ["q1", "p1.", "p2", "p3", "q2.", "q3.", "q4", "p4."]);
});

test("a timer that fires early does not cost a heartbeat", async (t) => {
  // Node counts its timers in whole milliseconds, so they can fire before `performance.now` has reached their time.
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() / 2);
  const log = new Log();
  const feed = new Feed({ followChanges: () => log, missing: new Emitter() }, assert.ifError);
  const limits = { ...LIMITS, watchHeartbeatMs: 50 };
  const scope = { path: "", recursive: true } as const;
  const watcher = new Watcher(feed, log as unknown as ChangesReader, history(0), scope, limits, assert.ifError);
  const kinds: string[] = [];
  for await (const { kind } of watcher.run(undefined, AbortSignal.timeout(20_000))) if (kinds.push(kind) === 6) break;
  assert.deepEqual(kinds, Array(6).fill("heartbeat"));
});
