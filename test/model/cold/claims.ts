/**
 * A large transaction changes a cold path without a baton. It swaps its claim in, and then looks for the path's
 * directory. A writer makes that directory, and then looks for a claim, which it stops or publishes. So one sees the
 * other.
 */
import { NOTHING, type Operation } from "../state.js";
import { type Actor, type Context, DONE, type Ends } from "./actor.js";
import {
  allSynced,
  type Change,
  manifestSynced,
  minus,
  need,
  plus,
  promised,
  type State,
  swapped,
  withHead,
} from "./state.js";

/** Any replica's steps for a committed claim. */
export type Publishing = { readonly at: "publish" | "sync the names" | "release"; readonly owner: Operation };

/** The next step of a publisher, and its program position afterwards; undefined at the end. */
export function publishing(
  state: State,
  { at, owner }: Publishing,
  { plant }: Context,
): readonly [label: string, state: State, place: Publishing | undefined] {
  if (at === "publish") {
    const next = { at: "sync the names", owner } as const;
    if (!state.unpublished?.includes(owner) && plant !== "staged name used twice")
      return ["publish: ENOENT", state, next];
    need(state.head === owner, "a late publisher replaces a newer file");
    const isDurable = state.oldManifests.every(({ packed }) => packed.some(({ operation }) => operation === owner));
    need(isDurable, "a power cut can leave a published file without its commit");
    const unpublished = minus(state.unpublished ?? "", owner);
    return ["publishes", { ...state, live: owner, outside: "", unpublished, isLiveUnsynced: true }, next];
  }
  if (at === "sync the names")
    return ["syncs", plant === "claim ends unsynced" ? state : allSynced(state), { at: "release", owner }];
  const { claim, generation } = state.manifest;
  if (claim?.owner !== owner) return ["finds the claim ended", state, undefined];
  need(!state.isLiveUnsynced, "a power cut can take back a file whose claim has ended");
  const next = generation + (plant === "claim ends in its generation" ? 0 : 1);
  return ["ends the claim", swapped(state, { claim: undefined, generation: next }), undefined];
}

/** What a writer or a rival does first about the claim that it meets: stops it, or begins to publish it. */
export function meet(state: State, { plant, reached }: Context): readonly [string, State, Publishing | undefined] {
  const { owner, isCommitted } = state.manifest.claim!;
  reached.add(isCommitted ? "claim published by a rival" : "claim stopped");
  if (!isCommitted) return ["stops the claim", swapped(state, { claim: undefined }), undefined];
  return [
    "meets a committed claim",
    plant === "published unsynced" ? state : manifestSynced(state),
    { at: "publish", owner },
  ];
}

type Transacting =
  | Ends
  | { readonly at: "claim" | "look" | "survey"; readonly helps?: Publishing | undefined }
  | { readonly at: "sync" | "commit"; readonly change: Change }
  | { readonly at: "sync the commit" | "answer" }
  | Publishing;

export const transaction: Actor<Transacting> = function* (state, place, context) {
  const { me, plant, reached } = context;
  const { manifest } = state;
  switch (place.at) {
    case "start":
      if (plant === "look before the claim" && state.directory) return;
      return yield ["begins", state, { at: "claim" }];
    case "claim": {
      if (place.helps || (manifest.claim && plant !== "claims overlap")) {
        const [label, after, helps] = place.helps ? publishing(state, place.helps, context) : meet(state, context);
        return yield [label, after, { at: "claim", helps }];
      }
      const offer = plant === "claim beside an offer" ? manifest.offer : NOTHING;
      return yield ["claims", swapped(state, { claim: { owner: me, isCommitted: false }, offer }), { at: "look" }];
    }
    case "look":
      if (state.directory && plant !== "look before the claim") return yield ["lists the shard: hot", state, DONE];
      return yield ["lists the shard: cold", state, { at: "survey" }];
    case "survey": {
      const base = manifest.packed.at(-1);
      const baseRevision = base?.revision ?? 0;
      const isOutside = state.live !== (base?.content ?? NOTHING);
      const isClaimed = manifest.claim?.owner === me;
      need(
        !isOutside || !isClaimed || state.outside.includes(state.live),
        "a transaction takes a revision for an outside change",
      );
      const revision = baseRevision + (isOutside ? 2 : 1);
      const change = {
        operation: me,
        epoch: manifest.epochFloor,
        base: base?.operation ?? NOTHING,
        baseRevision,
        revision,
        content: me,
      };
      return yield ["stages and packs", state, { at: "sync", change }];
    }
    case "sync":
      return yield [
        "syncs",
        plant === "transaction does not sync" ? state : allSynced(state),
        { ...place, at: "commit" },
      ];
    case "commit": {
      if (manifest.claim?.owner !== me && plant !== "stopped claim commits")
        return yield ["finds that it was stopped", promised(manifestSynced(state), { barred: me }), DONE];
      reached.add("transaction committed");
      const staged = { ...withHead(state, place.change), unpublished: plus(state.unpublished ?? "", me) };
      const claim = { owner: me, isCommitted: true };
      const fields = { generation: manifest.generation + 1, packed: [...manifest.packed, place.change], claim };
      return yield ["commits", swapped(staged, fields), { at: "sync the commit" }];
    }
    case "sync the commit":
      return yield ["syncs the manifest", manifestSynced(state), { at: "publish", owner: me }];
    case "answer":
      return yield ["answers", promised(state, { acknowledged: me }), DONE];
    case "done":
      return;
    default: {
      const [label, after, next] = publishing(state, place, context);
      return yield [label, after, next ?? { at: "answer" }];
    }
  }
};
