/**
 * An optimistic reservation changes the head of a cold path without a baton. Its owner adds it by compare-and-swap, and
 * then checks for the path's directory. A writer creates that directory, and then checks for a reservation, which it
 * cancels. So at least one sees the other.
 */
import { NOTHING } from "../state.js";
import { type Actor, type Context, DONE, type Ends, type Moves, type ProgramState } from "./actor.js";
import {
  allSynced,
  type Change,
  type Content,
  type Manifest,
  manifestSynced,
  need,
  packedHead,
  plus,
  promised,
  type State,
  swapped,
  withHead,
} from "./state.js";

/** Lists the shard. A baton's rename does not touch that directory, so its listing misses nothing. */
function* look<At extends ProgramState>(state: State, { plant }: Context, next: At): Moves<At | Ends> {
  if (state.manifest.claim && plant !== "offer beside a claim") return yield ["finds the path claimed", state, DONE];
  if (!state.directory || plant === "look before the offer") yield ["lists the shard: cold", state, next];
  else yield ["lists the shard: hot", state, DONE];
  if (plant === "offerer lists the batons") yield ["lists the path's directory and misses the baton", state, next];
}

const synced = (state: State, { plant }: Context): State =>
  plant === "offerer does not sync" ? state : allSynced(state);

type Forgetting =
  | Ends
  | { readonly at: "offer" | "look" | "sync" | "decide" | "accept"; readonly head?: string | undefined };

/**
 * Forgets a deleted path in one swap. Its reservation outlives compactions and replaces any other. It reads the head
 * only when it has found the path cold, because from then on the head stays as long as the reservation does.
 */
export const forgetter: Actor<Forgetting> = function* (state, place, context) {
  const { me, plant, reached } = context;
  const { manifest } = state;
  const isDeleted = manifest.packed.at(-1)?.content === NOTHING;
  switch (place.at) {
    case "start": {
      const head = plant === "head read before the offer" ? packedHead(manifest) : undefined;
      if (isDeleted) yield ["finds the path deleted", state, { at: "offer", head }];
      return;
    }
    case "offer":
      return yield ["offers", swapped(state, { offer: me }), { ...place, at: "look" }];
    case "look":
      return yield* look<Forgetting>(state, context, { ...place, at: "sync" });
    case "sync":
      return yield ["syncs", synced(state, context), { ...place, at: place.head ? "accept" : "decide" }];
    case "decide":
      return yield ["reads the head again", state, isDeleted ? { at: "accept", head: packedHead(manifest) } : DONE];
    case "accept": {
      if (manifest.offer !== me && plant !== "dropped offer accepted") return yield ["is overtaken", state, DONE];
      need(place.head === state.head, "a path is forgotten that has changed since");
      reached.add("forgotten");
      const forgotten = plus(manifest.forgotten, manifest.packed.map(({ operation }) => operation).join(""));
      const fields = { generation: manifest.generation + 1, offer: NOTHING, packed: [], forgotten };
      return yield ["forgets", swapped({ ...state, head: NOTHING, revision: 0 }, fields), DONE];
    }
  }
};

type Capturing =
  | Ends
  | { readonly at: "read file"; readonly read: Pick<Manifest, "generation" | "packed"> }
  | { readonly at: "read manifest"; readonly content: Content }
  | { readonly at: "offer" | "look" | "sync" | "accept"; readonly change: Change; readonly generation: number }
  | { readonly at: "answer" };

/**
 * Records what another program has left at the path. It decides before it reserves the path, so it needs the same
 * generation up to its last swap.
 */
export const capturer: Actor<Capturing> = function* (state, place, context) {
  const { me, plant, reached } = context;
  const { manifest } = state;
  const { generation, packed } = manifest;
  switch (place.at) {
    case "start":
      if (plant === "file before the manifest")
        return yield ["reads the file", state, { at: "read manifest", content: state.live }];
      return yield ["reads the manifest", state, { at: "read file", read: { generation, packed } }];
    case "read file":
    case "read manifest": {
      const [read, content] = place.at === "read file" ? [place.read, state.live] : [manifest, place.content];
      const head = read.packed.at(-1);
      if (content === (head?.content ?? NOTHING)) return yield ["finds nothing new", state, DONE];
      if (plant === "look before the offer" && state.directory) return yield ["skips a hot path", state, DONE];
      const base = head?.operation ?? NOTHING;
      const baseRevision = head?.revision ?? 0;
      const change = { operation: me, epoch: 0, base, baseRevision, revision: baseRevision + 1, content };
      return yield [`packs ${content}`, state, { at: "offer", change, generation: read.generation }];
    }
    case "offer":
      return yield ["offers", swapped(state, { offer: me }), { ...place, at: "look" }];
    case "look":
      return yield* look<Capturing>(state, context, { ...place, at: "sync" });
    case "sync":
      return yield ["syncs", synced(state, context), { ...place, at: "accept" }];
    case "accept": {
      const { change } = place;
      if (manifest.offer !== me || (generation !== place.generation && plant !== "offer in any generation"))
        return yield ["is overtaken", state, DONE];
      need(state.outside.includes(change.content), "capture records what no other program left there");
      reached.add(change.content === NOTHING ? "captured a deletion" : "captured");
      const fields = { generation: generation + 1, offer: NOTHING, packed: [...packed, change] };
      return yield ["accepts", swapped(withHead(state, change), fields), { at: "answer" }];
    }
    case "answer":
      return yield ["syncs and answers", promised(manifestSynced(state), { acknowledged: me }), DONE];
  }
};
