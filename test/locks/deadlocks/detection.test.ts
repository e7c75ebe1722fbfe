import assert from "node:assert/strict";
import test from "node:test";
import { LockDeadlockError } from "../../../services/errors/index.js";
import { Deadlocks } from "../../../services/locks/deadlocks/deadlocks.js";
import type { LeaseState, LockEntry } from "../../../services/locks/leases/entry.js";
import { Quorum } from "../../../services/locks/leases/quorum.js";
import { formatEntry, type LockRow, type LockServer } from "../../../services/locks/leases/server.js";
import { agreed } from "../../../services/locks/leases/view.js";
import type { WaitingRequest } from "../../../services/locks/leases/waiter.js";
import type { LeaseId } from "../../../services/model/operation.js";
import { leaseRequest } from "../leases/lease-request.js";

type Given = readonly [id: string, state: LeaseState, path: string, party: string, sinceMs: number];

function line([id, state, name, party, sinceMs]: Given, remainingMs = 1000): LockRow {
  const { owner, targets } = leaseRequest(name, { party });
  const rank = state === "waiting" ? sinceMs : 1;
  const full = { ...owner, name: party.toLowerCase(), incarnation: "", sinceMs };
  return { entry: { id: id as LeaseId, targets, rank, under: "", owner: full }, state, remainingMs };
}

const CIRCLE: readonly Given[] = [
  ["1", "holding", "docs/x", "A", 1],
  ["2", "holding", "docs/y", "B", 2],
  ["3", "waiting", "docs/y", "A", 3],
  ["4", "waiting", "docs/x", "B", 4],
];

/**
 * Lock servers that answer with one table after the other, the requests that wait at this replica, and the waits that
 * were ended.
 */
function fixture(looks: readonly (readonly Given[])[], here: string, more: Partial<WaitingRequest> = {}) {
  let asked = 0;
  const server = {
    isConnected: true,
    ask: async () => {
      const lines = (looks[Math.min(asked, looks.length - 1)] ?? []).map((each) => line(each));
      asked += 1;
      const found = lines.map(({ entry, state }) => [entry.id, `${state.slice(0, 1)}${formatEntry(entry)}`, 1000]);
      return [found.length, 0, "", found];
    },
  } as unknown as LockServer;
  const failed: Error[] = [];
  const ended: string[] = [];
  const told: string[] = [];
  const waiting = here.split(" ").map(
    (id): WaitingRequest => ({
      entry: { id, under: "" } as LockEntry,
      waitedMs: 400,
      mayDeadlock: true,
      fail: (error) => {
        failed.push(error);
        ended.push(id);
      },
      ...more,
    }),
  );
  const leases = { quorum: new Quorum([server], 1000), waiting: () => waiting.values() as Generator<WaitingRequest> };
  const deadlocks = new Deadlocks(leases, { deadlockAfterMs: 300, deadlockConfirmMs: 1 }, ({ victim }) =>
    told.push(victim),
  );
  const look = (signal = new AbortController().signal) => deadlocks.detect(signal);
  return { look, failed, ended, told, asked: () => asked };
}

test("LOCK_DEADLOCK says who waits for whom and for what, and what to do, and its metadata has the cycle", async () => {
  const { look, failed } = fixture([CIRCLE], "4");
  assert.equal(await look(), 1);
  const [error] = failed as [LockDeadlockError];
  assert(error instanceof LockDeadlockError);
  assert.deepEqual([error.reason, error.status, error.outcome], ["LOCK_DEADLOCK", "ABORTED", "NOT_COMMITTED"]);
  assert.equal(
    error.message,
    "Waiting for docs/x would never have ended: this call waits for docs/x, where a (A) is in the way; a (A) waits for docs/y, where this call is in the way. Nothing was changed; release what you hold, then try again, taking paths in sorted order.",
  );
  assert.deepEqual(error.metadata, {
    path: "docs/x",
    circle: JSON.stringify([
      { party: "B", name: "b", operation: "", path: "docs/x" },
      { party: "A", name: "a", operation: "", path: "docs/y" },
    ]),
    circle_size: "2",
  });
  assert.equal(error.facts.retryAfterMs, 100);
});

test("a large deadlock cycle makes no large error", () => {
  const cycle = Array.from({ length: 1000 }, (_, at) => ({
    party: `P${at}`,
    name: "",
    operation: "",
    path: `p${at}`,
  }));
  const error = new LockDeadlockError({ circle: cycle });
  assert(error.message.length < 1000 && (error.metadata.circle ?? "").length < 1000);
  assert.match(error.message, /; and 992 more\. /);
  assert.equal(error.metadata.circle_size, "1000");
});

test("only the victim's replica ends a wait, and only its own", async () => {
  const { look, failed, told } = fixture([CIRCLE], "3");
  assert.deepEqual([await look(), failed, told], [0, [], []]);
  const both = fixture([CIRCLE], "3 4");
  assert.deepEqual([await both.look(), both.ended, both.told], [1, ["4"], ["B"]]);
});

test("a replica asks no server while its requests have waited only briefly or cannot be in a cycle", async () => {
  const idle: readonly Partial<WaitingRequest>[] = [{ waitedMs: 300 }, { mayDeadlock: false }];
  for (const more of idle) {
    const { look, asked } = fixture([CIRCLE], "4", more);
    assert.deepEqual([await look(), asked()], [0, 0]);
  }
  const under = { id: "4", under: "lock" } as LockEntry;
  assert.equal(await fixture([CIRCLE], "4", { mayDeadlock: false, entry: under }).look(), 1, "it acts for a lock");
});

test("a wait is ended only if two looks show the same requests in the same state", async () => {
  const changed = (at: number, given: Given): readonly Given[] => CIRCLE.toSpliced(at, 1, given);
  for (const then of [
    changed(0, ["5", "holding", "docs/x", "A", 1]),
    changed(1, ["5", "holding", "docs/y", "B", 2]),
    changed(2, ["5", "waiting", "docs/y", "A", 3]),
    CIRCLE.slice(1),
    CIRCLE.slice(0, 2),
  ]) {
    const { look, failed, asked } = fixture([CIRCLE, then], "4");
    assert.deepEqual([await look(), failed.length, asked()], [0, 0, 2]);
  }
  const stopped = fixture([CIRCLE], "4");
  assert.deepEqual([await stopped.look(AbortSignal.abort()), stopped.failed.length], [0, 0]);
});

test("the agreed table has what a majority reports in the same state, for as long as a majority has it", () => {
  const x = (state: LeaseState, remainingMs: number) => line(["1", state, "x", "", 1], remainingMs);
  const times = (...lists: LockRow[][]) => agreed(lists, 2).map(({ state, remainingMs }) => [state, remainingMs]);
  assert.deepEqual(times([x("holding", 5)], [x("holding", 9)], [x("holding", 7)]), [["holding", 7]]);
  assert.deepEqual(times([x("holding", 5)], [x("holding", 9)], []), [["holding", 5]]);
  assert.deepEqual(times([x("holding", 5)], [x("waiting", 9)], [x("waiting", 8)]), [["waiting", 8]]);
  assert.deepEqual(times([x("holding", 5)], [x("waiting", 9)], []), []);
  assert.deepEqual(times([x("holding", 5)]), []);
});
