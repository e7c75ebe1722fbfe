import type { Operation } from "../state.js";
import type { ColdPlant } from "./plants.js";
import type { State } from "./state.js";

/** What a scenario must reach, so that it tests what it is there for. */
export type Situation =
  | "born again"
  | "born again by a closed actor"
  | "birth stopped by a rival"
  | "blank beside a baton"
  | "blank of a rival removed"
  | "retired"
  | "retirement lost to a writer"
  | "read cold"
  | "offer dropped by a writer"
  | "captured"
  | "captured a deletion"
  | "built on a capture"
  | "transaction committed"
  | "claim stopped"
  | "claim published by a rival"
  | "forgotten"
  | "created after forgetting";

/** Where an actor is in its program, with its variables. Every program begins at "start". */
export interface ProgramState {
  readonly at: string;
}

export const DONE = { at: "done" } as const;
export type Ends = { readonly at: "start" } | typeof DONE;

export interface Context {
  readonly me: Operation;
  readonly plant: ColdPlant | undefined;
  /**
   * Whether each call of a birth is a step. Larger scenarios take a birth as one step, which the small ones justify.
   */
  readonly isBirthInSteps: boolean;
  /** Others can stop an actor's births for ever. It gives up after so many, as it does at its deadline. */
  readonly birthsMax: number;
  readonly reached: Set<Situation>;
}

export type Moves<At extends ProgramState> = Iterable<readonly [label: string, state: State, place: At]>;

/** Yields every step that it may take next. An actor that the search does not choose is frozen. */
export type Actor<At extends ProgramState> = (state: State, place: At, context: Context) => Moves<At>;
