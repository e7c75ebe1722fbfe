/**
 * A model of rights that are set in place. Changes of one path follow each other, and each sets a mode of its own. A
 * later change finishes the one before, whose replica may be frozen at any step. In the end the path must have the mode
 * of the newest revision.
 */
import { type Space, type Step, Violation } from "../search.js";

export const RIGHTS_SCENARIOS = {
  /** The calls go through a hard link, and fail once that is removed. */
  "late rights of a file": { isFenced: true },
  /** So is a file on a network volume whose client still knows the link. */
  "late rights of a directory": { isFenced: false },
} as const;

export const RIGHTS_PLANTS = {
  "no correction": "late rights of a directory",
  "one correction": "late rights of a directory",
} as const satisfies Record<string, keyof typeof RIGHTS_SCENARIOS>;

export type RightsPlant = keyof typeof RIGHTS_PLANTS;

type Call = "commit" | "look" | "chmod" | "remove" | "read newest" | "correct" | "done";

interface Writer {
  next: Call;
  /** The change that it publishes, or the one whose mode it puts back. */
  of: number;
  isCommitted: boolean;
}

interface State {
  mode: number;
  newest: number;
  /** The change whose staged name is still in `committed/`. */
  pending: number | null;
  writers: Writer[];
}

interface Node {
  readonly key: string;
}

export class RightsSpace implements Space<Node> {
  readonly actors = ["the first change", "the second change", "the third change"];
  readonly first: Node;

  constructor(
    private readonly scenario: { readonly isFenced: boolean },
    private readonly plant?: RightsPlant,
  ) {
    const writers = this.actors.map((): Writer => ({ next: "commit", of: -1, isCommitted: false }));
    this.first = { key: JSON.stringify({ mode: -1, newest: -1, pending: null, writers } satisfies State) };
  }

  nextOf({ key }: Node, actor: number): string {
    return (JSON.parse(key) as State).writers[actor]!.next;
  }

  steps({ key }: Node, actor: number): Step<Node>[] {
    const state: State = JSON.parse(key);
    const own = state.writers[actor]!;
    const call = own.next;
    if (call === "done" || (call === "commit" && state.newest < actor - 1)) return [];
    own.next = this.call(state, own, actor);
    return [[call, { key: JSON.stringify(state) }]];
  }

  private call(state: State, own: Writer, actor: number): Call {
    const end = own.isCommitted ? "done" : "commit";
    const isPending = state.pending === own.of;
    switch (own.next) {
      case "commit":
        if (state.pending === null) [state.pending, state.newest, own.isCommitted] = [actor, actor, true];
        own.of = state.pending;
        return "look";
      case "look":
        return isPending ? "chmod" : end;
      case "chmod":
        if (isPending || !this.scenario.isFenced) state.mode = own.of;
        return "remove";
      case "remove":
        if (isPending) state.pending = null;
        // A fenced call needs no correction.
        if (isPending || this.scenario.isFenced || this.plant === "no correction") return end;
        own.of = -1;
        return "read newest";
      case "read newest":
        if (own.of === state.newest) return end;
        own.of = state.newest;
        return "correct";
      default:
        state.mode = own.of;
        return this.plant === "one correction" ? end : "read newest";
    }
  }

  check({ key }: Node): void {
    const { mode, newest, writers } = JSON.parse(key) as State;
    if (writers.every(({ next }) => next === "done") && mode !== newest)
      throw new Violation(`I3: the path has the rights of change ${mode + 1}, and the newest is ${newest + 1}`);
  }
}
