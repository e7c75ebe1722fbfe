import assert from "node:assert/strict";
import { test } from "node:test";
import { create, toBinary } from "@bufbuild/protobuf";
import { GetWaitGraphResponseSchema } from "#gen/lock_service_pb.js";
import { toGraph } from "../../services/api/locks/get-wait-graph.js";
import type { Edge, Party } from "../../services/locks/deadlocks/cycles.js";
import type { WaitGraph } from "../../services/locks/deadlocks/graph.js";
import type { LeaseId } from "../../services/model/operation.js";
import type { FilePath } from "../../services/model/paths/path.js";

const partyOf = (id: string): Party => ({
  id,
  owner: {
    party: id,
    name: "",
    incarnation: "",
    operation: "",
    traceId: "",
    spanId: "",
    isClientLock: true,
    priority: 0,
    sinceMs: 1,
  },
  priority: 0,
  sinceMs: 1,
});

const edgeOf = (waiter: string, holder: string, path: string): Edge => ({
  waiter,
  holder,
  entry: waiter as LeaseId,
  target: { path: path as FilePath, scope: "path", mode: "exclusive" },
  isHeld: true,
  sinceMs: 1,
});

function graphOf(count: number, path: string): WaitGraph {
  const ids = Array.from({ length: count }, (_, at) => String(at).padStart(6, "0"));
  const edges = ids.slice(1).map((id) => edgeOf(id, ids[0]!, path));
  const last = ids.at(-1)!;
  edges.push(edgeOf(ids[0]!, last, path));
  const cycle = { parties: [ids[0]!, last], waits: [], victim: last, entries: [] };
  return { parties: ids.map(partyOf), edges, cycles: [cycle] };
}

test("a wait graph that fits is sent in full and in order", () => {
  const graph = graphOf(50, "a/b");
  const reported = toGraph(graph);
  assert.deepEqual(
    reported.parties.map(({ partyId }) => partyId),
    graph.parties.map(({ id }) => id),
  );
  assert.deepEqual(
    reported.edges.map(({ waiterPartyId, holderPartyId }) => [waiterPartyId, holderPartyId]),
    graph.edges.map(({ waiter, holder }) => [waiter, holder]),
  );
  assert.equal(reported.truncated, false);
});

test("a wait graph that is too large for a client keeps its deadlock cycles, and both ends of each wait that it has", () => {
  const reported = toGraph(graphOf(5_000, "p".repeat(2_048)));
  const size = toBinary(GetWaitGraphResponseSchema, create(GetWaitGraphResponseSchema, reported)).length;
  assert.ok(size > 3.8 * 1024 * 1024 && size <= 4 * 1024 * 1024, String(size));
  assert.equal(reported.truncated, true);
  const ids = new Set(reported.parties.map(({ partyId }) => partyId));
  for (const { waiterPartyId, holderPartyId } of reported.edges)
    assert.ok(ids.has(waiterPartyId) && ids.has(holderPartyId));
  assert.deepEqual(reported.cycles[0]?.partyIds, ["000000", "004999"]);
  const inCircle = reported.edges.filter((edge) => edge.waiterPartyId === "004999" || edge.holderPartyId === "004999");
  assert.equal(inCircle.length, 2);
});
