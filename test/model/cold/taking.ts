/**
 * How a writer or a lock takes the baton of a path that may be cold. Any listing of its directory may miss the baton.
 */
import { NOTHING, type Operation } from "../state.js";
import type { Context, Ends, Moves } from "./actor.js";
import { type Birth, bear, bornAtOnce, withoutIntent } from "./birth.js";
import { meet, type Publishing, publishing } from "./claims.js";
import {
  afterRmdir,
  type Baton,
  blank,
  fence,
  isBlank,
  isFinished,
  isStopped,
  type Manifest,
  manifestSynced,
  nameOf,
  need,
  packedHead,
  plus,
  renamed,
  type State,
  swapped,
  unlinked,
} from "./state.js";

/** What the baton is taken from. */
interface Past {
  readonly epoch: number;
  readonly last: Operation;
}

interface Bearing {
  readonly at: "birth";
  /** Counts the blank names that the actor has used. */
  readonly births: number;
  readonly step: Birth;
  readonly early?: Past | undefined;
}

export type Taking =
  | Ends
  | Bearing
  | { readonly at: "discard"; readonly births: number; readonly seen: Baton }
  | { readonly at: "list" | "rmdir"; readonly births: number }
  | {
      readonly at: "ask" | "resolve";
      readonly births: number;
      readonly seen: Baton;
      readonly helps?: Publishing | undefined;
    }
  | { readonly at: "take"; readonly births: number; readonly seen: Baton; readonly past: Past }
  | { readonly at: "taken"; readonly mine: Baton };

const pastOf = (manifest: Manifest): Past => ({ epoch: manifest.epochFloor, last: packedHead(manifest) });

export const blankName = ({ me, plant }: Context, births: number): string =>
  plant === "blank name used twice" ? "blank" : `blank.${me}.${births}`;

export function* take(state: State, place: Taking, context: Context, isLock: boolean): Moves<Taking> {
  const { me, plant, reached } = context;
  switch (place.at) {
    case "start": {
      const staged = isLock ? state.staged : plus(state.staged, me);
      return yield ["begins", { ...state, begun: plus(state.begun, me), staged }, { at: "list", births: 0 }];
    }
    case "list": {
      const { births } = place;
      const early = plant === "manifest before the blank" ? pastOf(state.manifest) : undefined;
      if (births < context.birthsMax)
        yield ["lists and sees no baton", state, { at: "birth", births, early, step: { at: "intend" } }];
      if (context.isBirthInSteps && state.directory) yield ["lists an empty directory", state, { at: "rmdir", births }];
      for (const seen of state.directory ?? []) {
        const past = { epoch: seen.epoch, last: seen.last };
        // Only its maker takes a blank baton.
        const isTaken = plant === "rival's intended blank taken" && state.intents.includes(seen.owner);
        if (isBlank(seen)) yield ["lists a blank baton", state, { at: isTaken ? "ask" : "discard", births, seen }];
        else if (isFinished(seen)) yield ["lists a finished baton", state, { at: "take", births, seen, past }];
        else yield ["lists a taken baton", state, { at: "resolve", births, seen }];
      }
      return;
    }
    case "rmdir":
      return yield ["rmdir", afterRmdir(state), { ...place, at: "list" }];
    case "birth":
      return yield* birth(state, place, context);
    case "discard":
      reached.add("blank of a rival removed");
      return yield ["unlinks the blank baton", unlinked(state, place.seen), { at: "list", births: place.births }];
    case "ask": {
      const { claim } = state.manifest;
      const isIgnored = plant === (claim?.isCommitted ? "committed claim ignored" : "claim ignored");
      if (place.helps || (claim && !isIgnored)) {
        const [label, after, helps] = place.helps ? publishing(state, place.helps, context) : meet(state, context);
        return yield [label, after, { ...place, helps }];
      }
      const isDropping = state.manifest.offer !== NOTHING && plant !== "offer ignored";
      if (isDropping) reached.add("offer dropped by a writer");
      const read = isDropping ? swapped(state, { offer: NOTHING }) : state;
      const synced = plant === "writer does not sync" ? read : manifestSynced(read);
      return yield ["reads the manifest", synced, { ...place, at: "take", past: pastOf(read.manifest) }];
    }
    case "resolve": {
      const { epoch, owner, last } = place.seen;
      const after = fence(state, owner);
      const past = { epoch, last: isStopped(after, owner) ? last : owner };
      return yield [`resolves ${owner}`, after, { ...place, at: "take", past }];
    }
    case "take": {
      const { epoch, last } = place.past;
      const mine = { epoch: epoch + 1, owner: isLock ? last : me, last };
      // The intent is unlinked concurrently, so before the rename or at any time after it.
      const withdrawn = withoutIntent(state, blankName(context, place.births - 1));
      if (context.isBirthInSteps && isBlank(place.seen)) yield ["unlinks its intent", withdrawn, place];
      const before = context.isBirthInSteps ? state : withdrawn;
      const moved = renamed(before, place.seen, mine);
      if (!moved) return yield ["take: ENOENT", before, { at: "list", births: place.births }];
      need(mine.epoch > state.epoch, "an epoch, which is a fencing token, does not grow");
      return yield [`takes the baton as ${nameOf(mine)}`, { ...moved, epoch: mine.epoch }, { at: "taken", mine }];
    }
    case "taken":
    case "done":
      return;
  }
}

function* birth(state: State, place: Bearing, context: Context): Moves<Taking> {
  const { me, reached, isBirthInSteps } = context;
  const { early } = place;
  const name = blankName(context, place.births);
  const births = place.births + 1;
  const born = (): Taking => {
    if (state.manifest.epochFloor > 0)
      reached.add(state.closed.includes(me) ? "born again by a closed actor" : "born again");
    const seen = blank(name);
    return early ? { at: "take", births, seen, past: early } : { at: "ask", births, seen };
  };
  if (isBirthInSteps)
    for (const [label, after, step] of bear(state, place.step, name, context)) {
      if (step.at === "born") yield [label, after, born()];
      else yield [label, after, step.at === "lost" ? { at: "list", births } : { ...place, step }];
    }
  else if (state.directory?.length) yield ["birth: EEXIST", state, { at: "list", births: place.births }];
  else yield ["makes a blank baton", bornAtOnce(state, name), born()];
}
