/** What must hold in every state, also after a kill of all replicas or a power cut. */
import { Violation } from "../search.js";
import { checkpoint, close, compact } from "./background.js";
import type { ColdPlant } from "./plants.js";
import { type Baton, batonOf, chain, isBlank, isFinished, isWithin, need, packedHead, type State } from "./state.js";

export function check(state: State, plant: ColdPlant | undefined): void {
  // A blank baton may lie anywhere. It counts only while its intent exists.
  const counts = (each: Baton) => !isBlank(each) || state.intents.includes(each.owner);
  need((state.directory?.filter(counts).length ?? 0) <= 1, "a path has two batons");
  const baton = batonOf(state);
  if (!baton) need(packedHead(state.manifest) === state.head, "a cold path's head is not in the packs");
  else if (isFinished(baton)) need(baton.last === state.head, "a finished baton does not name the head");
  afterKill(state, plant);
  try {
    // The baton and the manifest each go back to any value since their last sync.
    for (const found of [baton, ...state.oldBatons])
      for (const manifest of [state.manifest, ...state.oldManifests]) afterCut({ ...state, manifest }, found);
  } catch (error) {
    throw error instanceof Violation ? new Violation(`after a power cut, ${error.message}`) : error;
  }
}

function afterKill(before: State, plant: ColdPlant | undefined): void {
  const state = compact(checkpoint([...before.begun].reduce(close, before)), plant);
  need(isWithin(state.begun, state.manifest.passed), "after a kill, the barrier never passes");
  need(state.directory?.every(isFinished) ?? true, "after a kill, the baton cannot be retired");
  need(packedHead(state.manifest) === state.head, "after a kill, the packs lack the head");
}

/** The replay. Without a baton, head and epoch come from the manifest, but they are no witness against a record. */
function afterCut(state: State, baton: Baton | null): void {
  const { manifest, promises } = state;
  const read = state.records.filter(({ operation }) => !state.covered.includes(operation));
  const witnesses = [...read, ...(baton ? [{ epoch: baton.epoch, base: baton.last }] : [])];
  const committed = read.filter(
    ({ operation, epoch }) =>
      !state.aborts.includes(operation) &&
      witnesses.every((later) => later.epoch <= epoch || chain(state, later.base).includes(operation)),
  );
  const bases = witnesses.length > 0 ? witnesses.map(({ base }) => base) : [packedHead(manifest)];
  const history = [...bases, ...committed.map(({ operation }) => operation)]
    .map((head) => chain(state, head).join(""))
    .reduce((longest, each) => (each.length > longest.length ? each : longest));
  need(manifest.packed.length === 0 || history.includes(packedHead(manifest)), "the history forks from the packs");
  need(isWithin(promises.acknowledged, history + manifest.forgotten), "an acknowledged revision is lost");
  need(![...promises.barred].some((each) => history.includes(each)), "a refused or fenced change comes back");
  const epoch = Math.max(baton ? 0 : manifest.epochFloor, ...witnesses.map((each) => each.epoch));
  need(epoch >= promises.token, "a fencing token is given again");
}
