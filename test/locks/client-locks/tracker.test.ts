import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { LockRecords } from "../../../services/locks/client-locks/records.js";
import { Tracker } from "../../../services/locks/client-locks/tracker.js";
import type { Quorum } from "../../../services/locks/leases/quorum.js";
import type { LockServer } from "../../../services/locks/leases/server.js";
import { until } from "../../support/eventually.js";

const ID = "nonce.1";
const ENTRY = JSON.stringify({ r: 1, u: "", t: [["a", "p", "x"]], o: {} });
const CIRCLES = `circles.${Buffer.from('["one","other"]').toString("base64url")}`;

/** A tracker of three servers. The test sends their events, and decides when a poll gets its answer. */
async function track(t: TestContext, pollMs: number) {
  const told: string[] = [];
  const polls = { count: 0, rows: Promise.resolve<unknown[]>([]) };
  const server = () => ({
    isConnected: true,
    listen: async () => async () => undefined,
    ask: async () => {
      polls.count += 1;
      return [0, 0, "", await polls.rows];
    },
  });
  const servers = [server(), server(), server()] as unknown as LockServer[];
  const quorum = { servers, majority: 2 } as unknown as Quorum;
  const tracker = new Tracker(quorum, {} as LockRecords, pollMs, ({ kind }) => told.push(kind));
  await tracker.begin();
  t.after(() => tracker.end());
  const hear = (at: number, ...all: string[]): void => {
    for (const what of all) tracker.event(servers[at]!, `${what} ${ID} ${ENTRY}`);
  };
  return { told, polls, hear };
}

test("a wait that has ended is told once, however late the other servers report it", async (t) => {
  for (const [end, kind] of [
    [CIRCLES, "DEADLOCK"],
    ["leaves", "WAIT_ENDED"],
  ] as const) {
    const { told, hear } = await track(t, 60_000);
    for (const at of [0, 1, 2]) hear(at, "waits", end);
    assert.deepEqual(told, ["WAIT_STARTED", kind]);
  }
});

test("a released lock does not wait again when the slowest server reports it", async (t) => {
  const { told, hear } = await track(t, 60_000);
  for (const at of [0, 1]) hear(at, "waits", "holds");
  hear(0, "releases");
  hear(2, "waits", "holds", "releases");
  assert.deepEqual(told, ["WAIT_STARTED", "ACQUIRED", "RELEASED"]);
});

test("a grant is told although the fastest server has reported its release before", async (t) => {
  const { told, hear } = await track(t, 60_000);
  hear(0, "holds", "releases");
  for (const what of ["holds", "releases"]) for (const at of [1, 2]) hear(at, what);
  assert.deepEqual(told, ["ACQUIRED", "RELEASED"]);
});

test("a poll that began before the end of a wait does not bring the wait back", async (t) => {
  const { told, polls, hear } = await track(t, 1);
  const nextPoll = (): Promise<unknown> => {
    const before = polls.count;
    return until(() => polls.count > before);
  };
  const answer = Promise.withResolvers<unknown[]>();
  polls.rows = answer.promise;
  await nextPoll();
  for (const at of [0, 1, 2]) hear(at, "waits");
  hear(0, CIRCLES);
  polls.rows = new Promise(() => undefined);
  answer.resolve([[ID, `w${ENTRY}`, 1_000]]);
  await nextPoll();
  hear(1, CIRCLES);
  assert.deepEqual(told, ["WAIT_STARTED", "DEADLOCK"]);
});
