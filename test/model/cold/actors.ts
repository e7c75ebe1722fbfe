/** Writers, locks, readers, retirement and other programs. */
import { NOTHING } from "../state.js";
import { type Actor, DONE, type Ends } from "./actor.js";
import { bornAtOnce } from "./birth.js";
import {
  afterRmdir,
  type Baton,
  type Change,
  type Content,
  chain,
  ended,
  find,
  holds,
  including,
  isBlank,
  isFinished,
  isWithin,
  manifestSynced,
  minus,
  nameOf,
  need,
  type Operations,
  packedHead,
  plus,
  promised,
  renamed,
  swapped,
  unlinked,
  withDirectory,
  withHead,
} from "./state.js";
import { blankName, type Taking, take } from "./taking.js";

type Writing =
  | Taking
  | { readonly at: "journal" | "commit"; readonly mine: Baton; readonly change: Change }
  | { readonly at: "finish"; readonly mine: Baton }
  | { readonly at: "stop"; readonly mine: Baton };

/** The commit protocol, from the take on. */
export const writer = (deletes: boolean): Actor<Writing> =>
  function* (state, place, context) {
    const { me, reached } = context;
    const isClosed = state.closed.includes(me);
    switch (place.at) {
      case "taken": {
        const { mine } = place;
        const base = find(state, mine.last);
        if (!base && mine.last !== NOTHING) {
          need(!state.staged.includes(me), "the owner of a baton cannot find its base");
          return yield ["finds that it was stopped", state, { at: "stop", mine }];
        }
        const baseRevision = base?.revision ?? 0;
        // An outside change becomes a revision of its own.
        const revision = baseRevision + (state.live === (base?.content ?? NOTHING) ? 1 : 2);
        const content = deletes ? NOTHING : me;
        const change = { operation: me, epoch: mine.epoch, base: mine.last, baseRevision, revision, content };
        return yield ["finds its base", state, { at: "journal", mine, change }];
      }
      case "journal": {
        // What a closed incarnation appends lies behind its final checkpoint, and is never read.
        const records = isClosed ? state.records : including(state.records, place.change);
        return yield ["journals", { ...state, records }, { ...place, at: "commit" }];
      }
      case "commit": {
        const { mine, change } = place;
        if (!state.staged.includes(me)) return yield ["commit: ENOENT", state, { at: "stop", mine }];
        if (find(state, change.base)?.epoch === 0) reached.add("built on a capture");
        if (change.base === NOTHING && state.manifest.forgotten) reached.add("created after forgetting");
        const after = {
          ...withHead(state, change),
          staged: minus(state.staged, me),
          live: change.content,
          outside: "",
        };
        return yield ["commits", after, { at: "finish", mine }];
      }
      case "finish": {
        const after = renamed(state, place.mine, { ...place.mine, last: me }) ?? state;
        return yield ["finishes and answers", ended(promised(after, { acknowledged: me }), me), DONE];
      }
      case "stop": {
        const aborted = isClosed ? state : promised({ ...state, aborts: plus(state.aborts, me) }, { barred: me });
        const after = renamed(aborted, place.mine, { ...place.mine, owner: place.mine.last }) ?? aborted;
        return yield ["aborts and passes back", ended(after, me), DONE];
      }
      default:
        yield* take(state, place, context, false);
    }
  };

export const lock: Actor<Taking> = function* (state, place, context) {
  if (place.at !== "taken") return yield* take(state, place, context, true);
  const token = place.mine.epoch;
  const stopped = state.records.filter(({ operation, epoch }) => epoch < token && state.fenced.includes(operation));
  const after = promised(
    { ...state, oldBatons: [] },
    { token, barred: stopped.map((each) => each.operation).join("") },
  );
  yield ["syncs the directories and answers", ended(after, context.me), DONE];
};

/** A writer of long ago wakes at any moment, makes a blank baton, and dies. */
export const lateBirth: Actor<Ends> = function* (state, { at }, context) {
  if (at === "start" && !state.directory?.length)
    yield ["makes a blank baton", bornAtOnce(state, blankName(context, 0)), DONE];
};

type Reading =
  | Ends
  | { readonly at: "list" | "rmdir" | "ask"; readonly acknowledged: Operations }
  | { readonly at: "judge" | "discard"; readonly acknowledged: Operations; readonly seen: Baton };

/** Must find a head that is no older than what was acknowledged when it began. Only its way to "cold" is modelled. */
export const reader: Actor<Reading> = function* (state, place, { plant, reached }) {
  const { directory, manifest } = state;
  switch (place.at) {
    case "start":
      return yield ["begins", state, { at: "list", acknowledged: state.promises.acknowledged }];
    case "list": {
      const isSure = !directory || plant === "reader trusts a listing";
      yield ["lists and sees no baton", state, { ...place, at: isSure ? "ask" : "rmdir" }];
      for (const seen of directory?.filter(isBlank) ?? [])
        yield ["lists a blank baton", state, { ...place, at: "judge", seen }];
      return;
    }
    case "judge": {
      const { seen, acknowledged } = place;
      const counts = state.intents.includes(seen.owner) || plant === "reader trusts a blank";
      return yield ["looks for the intent", state, counts ? { at: "ask", acknowledged } : { ...place, at: "discard" }];
    }
    case "discard":
      return yield ["unlinks the blank", unlinked(state, place.seen), { at: "list", acknowledged: place.acknowledged }];
    case "rmdir":
      return yield ["rmdir", afterRmdir(state), { ...place, at: directory?.length ? "list" : "ask" }];
    case "ask": {
      const known = chain(state, packedHead(manifest)).join("") + manifest.forgotten;
      need(isWithin(place.acknowledged, known), "a reader gets an old head");
      reached.add("read cold");
      return yield ["reads the manifest", state, DONE];
    }
  }
};

type Retiring =
  | Ends
  | { readonly at: "floor" | "unlink"; readonly seen: Baton }
  | { readonly at: "wait"; readonly seen: Baton; readonly earlier: Operations }
  | { readonly at: "rmdir" };

export const retirer: Actor<Retiring> = function* (state, place, { plant, reached }) {
  const { manifest } = state;
  const isFloorLate = plant === "floor after the unlink";
  switch (place.at) {
    case "start":
      for (const seen of state.directory?.filter(isFinished) ?? []) {
        const next: Retiring = isFloorLate ? { at: "wait", seen, earlier: state.begun } : { at: "floor", seen };
        yield [`notes ${nameOf(seen)}`, state, next];
      }
      return;
    case "floor": {
      const { seen } = place;
      const raised = seen.epoch > manifest.epochFloor ? swapped(state, { epochFloor: seen.epoch }) : state;
      const next: Retiring = isFloorLate ? { at: "rmdir" } : { at: "wait", seen, earlier: state.begun };
      return yield ["raises the floor", manifestSynced(raised), next];
    }
    case "wait": {
      const { seen, earlier } = place;
      const isOver =
        plant === "no barrier"
          ? isBlank(seen) || seen.last === packedHead(manifest)
          : isWithin(earlier, plant === "retired unpacked" ? state.covered : manifest.passed);
      const synced = plant === "retirer does not sync" ? state : manifestSynced(state);
      if (isOver) yield ["ends its wait", synced, { at: "unlink", seen }];
      return;
    }
    case "unlink": {
      const isThere = holds(state, place.seen) || (plant === "any name unlinked" && state.directory?.length);
      reached.add(isThere ? "retired" : "retirement lost to a writer");
      if (!isThere) return yield ["unlink: ENOENT", state, DONE];
      const next: Retiring = isFloorLate ? { ...place, at: "floor" } : { at: "rmdir" };
      const after = holds(state, place.seen) ? unlinked(state, place.seen) : withDirectory(state, []);
      return yield ["unlinks the baton", after, next];
    }
    case "rmdir":
      return yield ["rmdir", afterRmdir(state), DONE];
  }
};

/** Writes the file past the service, or removes it. */
export const otherProgram = (live: Content): Actor<Ends> =>
  function* (state, { at }) {
    const label = live === NOTHING ? "removes the file" : "writes the file";
    if (at === "start") yield [label, { ...state, live, outside: plus(state.outside, live) }, DONE];
  };
