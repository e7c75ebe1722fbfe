/**
 * The birth of a baton (services/storage/protocol/birth.ts). As on NFS, a request may take effect and be sent again
 * after any steps of others. As on distributed GlusterFS, no directory is renamed, no link is trusted to fail, and a
 * listing of the path's directory proves nothing about the names that it leaves out.
 */
import type { Context, Moves } from "./actor.js";
import { batonOf, blank, holds, including, type State, unlinked, withDirectory } from "./state.js";

export interface Birth {
  readonly at: "intend" | "list intents" | "cancel" | "mkdir" | "create" | "confirm" | "withdraw" | "born" | "lost";
  readonly rivals?: readonly string[];
}

export const withoutIntent = (state: State, name: string): State => ({
  ...state,
  intents: state.intents.filter((each) => each !== name),
});

/** A whole birth without a rival's step in between. The path's directory must be missing or empty. */
export const bornAtOnce = (state: State, name: string): State =>
  withDirectory({ ...state, intents: [name] }, [blank(name)]);

const cancelling = (rivals: readonly string[]): Birth =>
  rivals.length > 0 ? { at: "cancel", rivals } : { at: "mkdir" };

export function* bear(state: State, place: Birth, name: string, context: Context): Moves<Birth> {
  const { plant, reached } = context;
  const { intents, directory } = state;
  /** The reply arrives, or it is lost and the request is repeated. */
  function* request(label: string, after: State, at: Birth["at"]): Moves<Birth> {
    yield [label, after, { at }];
    yield [`${label}, and the reply is lost`, after, place];
  }
  switch (place.at) {
    case "intend":
      return yield* request("creates its intent", { ...state, intents: including(intents, name) }, "list intents");
    case "list intents": {
      const rivals = plant === "rival intents left" ? [] : intents.filter((each) => each !== name);
      return yield ["lists the intents", state, cancelling(rivals)];
    }
    case "cancel": {
      const [rival = "", ...rest] = place.rivals ?? [];
      if (intents.includes(rival)) reached.add("birth stopped by a rival");
      return yield [`unlinks the intent ${rival}`, withoutIntent(state, rival), cancelling(rest)];
    }
    case "mkdir":
      if (directory && plant !== "birth in an old directory")
        return yield ["mkdir: EEXIST", withoutIntent(state, name), { at: "lost" }];
      return yield* request("mkdir", withDirectory(state, directory ?? []), "create");
    case "create": {
      if (!directory) return yield ["create: ENOENT", withoutIntent(state, name), { at: "lost" }];
      if (batonOf(state)) reached.add("blank beside a baton");
      const after = holds(state, blank(name)) ? state : withDirectory(state, [...directory, blank(name)]);
      return yield* request("creates its blank baton", after, "confirm");
    }
    case "confirm": {
      const stands = intents.includes(name) || plant === "intent not confirmed";
      return yield ["looks for its intent", state, { at: stands ? "born" : "withdraw" }];
    }
    case "withdraw":
      return yield ["unlinks its blank baton", unlinked(state, blank(name)), { at: "lost" }];
  }
}
