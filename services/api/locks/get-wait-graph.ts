import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import {
  WaitCycleSchema,
  type WaitEdge,
  WaitEdgeSchema,
  type WaitParty,
  WaitPartySchema,
} from "#gen/lock_service_pb.js";
import { listLeases } from "../../locks/client-locks/lease-queries.js";
import type { Edge, Party } from "../../locks/deadlocks/cycles.js";
import { type WaitGraph, waitGraph } from "../../locks/deadlocks/graph.js";
import type { ApiDependencies } from "../dependencies.js";
import { AnswerBudget, fitting } from "../grpc/answer-size.js";
import { checkVolume } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { toOwner, toTarget } from "./messages.js";
import { seenRows } from "./seen.js";

export const getWaitGraph =
  ({ volumeName, leases }: ApiDependencies): Handler<"getWaitGraph"> =>
  async (request, { rights }) => {
    checkVolume(request.volume, volumeName);
    const graph = toGraph(waitGraph(seenRows(await listLeases(leases.quorum), rights)));
    return { ...graph, snapshotTime: timestampFromMs(Date.now()) };
  };

/**
 * Converts the wait-for graph of locks to a response. Its nodes are the *parties* that hold or await locks. If the
 * graph does not fit, deadlock cycles are included first, then the edges between their parties, then other edges. An
 * edge is included only together with both its parties.
 */
export function toGraph({ parties, edges, cycles: found }: WaitGraph) {
  const budget = new AnswerBudget();
  const cycles = fitting(
    WaitCycleSchema,
    found.map((cycle) => ({ partyIds: [...cycle.parties], victimPartyId: cycle.victim })),
    budget,
  );
  const inCycles = new Set(found.flatMap((cycle) => cycle.parties));
  const isInside = ({ waiter, holder }: Edge): number => Number(inCycles.has(waiter) && inCycles.has(holder));
  const known = new Map(parties.map((party) => [party.id, party]));
  const shown = new Map<string, WaitParty>();
  const waits = new Map<Edge, WaitEdge>();
  for (const edge of edges.toSorted((left, right) => isInside(right) - isInside(left))) {
    const wait = toEdge(edge);
    const ends = [edge.waiter, edge.holder].flatMap((id) => (shown.has(id) ? [] : (known.get(id) ?? []))).map(toParty);
    if (!budget.takes(WaitEdgeSchema, wait) || !ends.every((end) => budget.takes(WaitPartySchema, end))) break;
    waits.set(edge, wait);
    for (const end of ends) shown.set(end.partyId, end);
  }
  return {
    parties: parties.flatMap(({ id }) => shown.get(id) ?? []),
    edges: edges.flatMap((edge) => waits.get(edge) ?? []),
    cycles,
    truncated: waits.size < edges.length || cycles.length < found.length,
  };
}

const toParty = ({ id, owner, priority, sinceMs }: Party): WaitParty =>
  create(WaitPartySchema, { partyId: id, owner: toOwner(owner), priority, startTime: timestampFromMs(sinceMs) });

const toEdge = ({ waiter, holder, target, sinceMs }: Edge): WaitEdge =>
  create(WaitEdgeSchema, {
    waiterPartyId: waiter,
    holderPartyId: holder,
    target: toTarget(target),
    waitStartTime: timestampFromMs(sinceMs),
  });
