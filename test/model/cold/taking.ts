/**
 * How a writer or a lock takes the baton of a path that may be cold. Any listing of its directory may miss the baton.
 */
import { NOTHING, type Operation } from "../state.js";
import type { Context, Ends, Moves } from "./actor.js";
import { meet, type Publishing, publishing } from "./claims.js";
import { bearLean, type LeanBirth, withoutIntent } from "./lean-birth.js";
import {
  afterRmdir,
  type Baton,
  batonOf,
  blank,
  fence,
  including,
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
  withDirectory,
} from "./state.js";

/** Rivals can stop each other's births for ever. An actor gives up after so many, as it does at its deadline. */
const BIRTHS_MAX = 2;
/** A lean birth has more steps. A further actor stands for a second try, since no name is used twice. */
const LEAN_BIRTHS_MAX = 1;

/** What the baton is taken from. */
interface Past {
  readonly epoch: number;
  readonly last: Operation;
}

/** `births` counts the blank names that the actor has used. */
type Birth = { readonly births: number; readonly early?: Past | undefined } & (
  | { readonly at: "birth" | "list births" | "mkdir" | "move in" }
  | { readonly at: "stop rival"; readonly rivals: readonly string[] }
);

export type Taking =
  | Ends
  | Birth
  | { readonly at: "lean birth"; readonly births: number; readonly step: LeanBirth }
  | { readonly at: "discard"; readonly births: number; readonly seen: Baton }
  | { readonly at: "list" | "rmdir"; readonly births: number }
  | {
      readonly at: "ask" | "resolve";
      readonly births: number;
      readonly seen: Baton;
      /** `seen` is the blank baton of the actor's own lean birth. */
      readonly isConfirmed?: true;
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
      if (!state.manifest.isLean || (context.isBehind && births === 0))
        yield ["lists and sees no baton", state, { at: "birth", births, early }];
      else if (births < LEAN_BIRTHS_MAX)
        yield ["lists and sees no baton", state, { at: "lean birth", births, step: { at: "intend" } }];
      if (context.isBirthInSteps && state.directory) yield ["lists an empty directory", state, { at: "rmdir", births }];
      for (const seen of state.directory ?? []) {
        const past = { epoch: seen.epoch, last: seen.last };
        if (isBlank(seen)) yield ["lists a blank baton", state, { at: "ask", births, seen }];
        else if (isFinished(seen)) yield ["lists a finished baton", state, { at: "take", births, seen, past }];
        else yield ["lists a taken baton", state, { at: "resolve", births, seen }];
      }
      return;
    }
    case "rmdir":
      return yield ["rmdir", afterRmdir(state), { ...place, at: "list" }];
    case "lean birth":
      return yield* leanBirth(state, place, context);
    case "discard":
      reached.add("blank of a rival removed");
      return yield ["unlinks the blank baton", unlinked(state, place.seen), { at: "list", births: place.births }];
    case "ask": {
      if (!mayTake(state, place, context)) return yield ["finds lean-commits", state, { ...place, at: "discard" }];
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
      if (place.seen.owner === blankName(context, place.births - 1))
        yield ["unlinks its intent", withoutIntent(state, place.seen.owner), place];
      const moved = renamed(state, place.seen, mine);
      if (!moved) return yield ["take: ENOENT", state, { at: "list", births: place.births }];
      need(mine.epoch > state.epoch, "an epoch, which is a fencing token, does not grow");
      return yield [`takes the baton as ${nameOf(mine)}`, { ...moved, epoch: mine.epoch }, { at: "taken", mine }];
    }
    case "taken":
    case "done":
      return;
    default:
      yield* bear(state, place, context);
  }
}

/** With `lean-commits`, only its maker takes a blank baton. */
function mayTake(state: State, { seen, isConfirmed }: { seen: Baton; isConfirmed?: true }, { plant }: Context) {
  if (!state.manifest.isLean || isConfirmed || plant === "any blank taken") return true;
  return plant === "rival's intended blank taken" && state.intents?.includes(seen.owner);
}

function* leanBirth(state: State, place: Taking & { at: "lean birth" }, context: Context): Moves<Taking> {
  const name = blankName(context, place.births);
  const births = place.births + 1;
  for (const [label, after, step] of bearLean(state, place.step, name, context)) {
    if (step.at === "born") yield [label, after, { at: "ask", births, seen: blank(name), isConfirmed: true }];
    else yield [label, after, step.at === "lost" ? { at: "list", births } : { ...place, step }];
  }
}

/**
 * Puts a blank baton into a directory that the actor has just made. Of two births, one lists `births/` after the other
 * has created its file there. So it unlinks that file, or its mkdir comes after the other's rename.
 */
function* bear(state: State, place: Birth, context: Context): Moves<Taking> {
  const { me, plant, reached, isBirthInSteps } = context;
  const { births, early } = place;
  const name = blankName(context, births);
  const without = (gone: string): State => ({ ...state, births: state.births.filter((each) => each !== gone) });
  const again = { at: "list", births: births + 1 } as const;
  const born = (before: State): [State, Taking] => {
    if (state.manifest.epochFloor > 0)
      reached.add(state.closed.includes(me) ? "born again by a closed actor" : "born again");
    if (batonOf(state)) reached.add("blank beside a baton");
    const next = { births: births + 1, seen: blank(name) };
    const after = withDirectory(before, [...(state.directory ?? []), next.seen]);
    return [after, early ? { at: "take", ...next, past: early } : { at: "ask", ...next }];
  };
  const stop = (rivals: readonly string[]): Taking =>
    rivals.length > 0 ? { at: "stop rival", births, early, rivals } : { at: "mkdir", births, early };
  switch (place.at) {
    case "birth":
      if (isBirthInSteps) {
        const created = { ...state, births: including(state.births, name) };
        if (births < BIRTHS_MAX) yield ["creates its file in births/", created, { ...place, at: "list births" }];
      } else if (state.directory?.length) yield ["birth: EEXIST", state, { at: "list", births }];
      else yield ["makes a blank baton", ...born(state)];
      return;
    case "list births": {
      const rivals = plant === "rival births left" ? [] : state.births.filter((each) => each !== name);
      return yield ["lists births/", state, stop(rivals)];
    }
    case "stop rival": {
      const [rival = "", ...rest] = place.rivals;
      if (state.births.includes(rival)) reached.add("birth stopped by a rival");
      return yield [`unlinks ${rival}`, without(rival), stop(rest)];
    }
    case "mkdir":
      if (state.directory && plant !== "birth in an old directory")
        return yield ["mkdir: EEXIST", without(name), again];
      return yield ["mkdir", withDirectory(state, state.directory ?? []), { ...place, at: "move in" }];
    case "move in":
      if (!state.directory || !state.births.includes(name)) return yield ["rename: ENOENT", without(name), again];
      return yield ["renames its file to a blank baton", ...born(without(name))];
  }
}
