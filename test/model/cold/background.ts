/** What the replicas do in the background. */
import type { Operation } from "../state.js";
import type { ColdPlant } from "./plants.js";
import {
  allSynced,
  batonOf,
  chain,
  ended,
  fence,
  isFinished,
  isStopped,
  minus,
  need,
  packedHead,
  plus,
  renamed,
  type State,
  swapped,
} from "./state.js";

/** A survivor ends the incarnation of an operation, which may only be frozen. */
export function close(before: State, operation: Operation): State {
  let state = fence(before, operation);
  const baton = batonOf(state);
  if (baton?.owner === operation && !isFinished(baton)) {
    const last = isStopped(state, operation) ? baton.last : operation;
    state = renamed(state, baton, { epoch: baton.epoch, owner: last, last }) as State;
  }
  const aborts = state.fenced.includes(operation) ? plus(state.aborts, operation) : state.aborts;
  return ended({ ...state, aborts, closed: plus(state.closed, operation) }, operation);
}

export const checkpoint = (state: State): State => ({ ...allSynced(state), covered: state.ended });

/** Packs the largest closed cut behind the checkpoints. A record counts if the baton leads to it. */
export function compact(state: State, plant: ColdPlant | undefined): State {
  const { manifest, records, covered } = state;
  const baton = batonOf(state);
  const withoutRecord = plus(manifest.passed, minus(covered, records.map(({ operation }) => operation).join("")));
  let packed = manifest.packed;
  let passed = withoutRecord;
  const due = records.filter(({ operation }) => covered.includes(operation) && !passed.includes(operation));
  for (const change of due.sort((left, right) => left.epoch - right.epoch)) {
    // Without the barrier such a record is normal, so that mistake must show by the harm that it does.
    need(baton || plant === "no barrier", "an unpacked record has no baton");
    if (baton && chain(state, baton.last).includes(change.operation)) {
      if (change.base !== packedHead({ ...manifest, packed })) continue;
      packed = [...packed, change];
    } else if (baton && baton.epoch < change.epoch + (isFinished(baton) ? 0 : 1)) continue;
    passed = plus(passed, change.operation);
  }
  if (passed === manifest.passed) return state;
  return swapped(state, { generation: manifest.generation + (passed === withoutRecord ? 0 : 1), packed, passed });
}
