import type { Space, Step } from "../search.js";
import { type Actor, DONE, type Moves, type ProgramState, type Situation } from "./actor.js";
import { checkpoint, close, compact } from "./background.js";
import { check } from "./checks.js";
import type { ColdPlant } from "./plants.js";
import { ACTORS, type ColdScenario, TAKERS } from "./scenarios.js";
import type { State } from "./state.js";

/** Gives equal values one number. */
class Numbering<T> {
  private readonly numbers = new Map<string, number>();
  private readonly values: T[] = [];

  numberOf(value: T): number {
    const text = JSON.stringify(value);
    if (!this.numbers.has(text)) this.numbers.set(text, this.values.push(value) - 1);
    return this.numbers.get(text) as number;
  }

  at(number: number): T {
    return this.values[number] as T;
  }
}

/** The numbers of a state and of each actor's program position. */
interface Node {
  readonly state: number;
  readonly places: readonly number[];
  readonly key: string;
}

const nodeOf = (state: number, places: readonly number[]): Node => ({ state, places, key: [state, places].join() });

/** The states of the model of cold paths. Many share their volume, so each check and each step is computed once. */
export class ColdSpace implements Space<Node> {
  private readonly states = new Numbering<State>();
  private readonly places = new Numbering<ProgramState>();
  private readonly checked = new Set<number>();
  private readonly moves = new Map<string, (readonly [label: string, state: number, place: number])[]>();
  private readonly reached = new Set<Situation>();
  readonly actors: readonly string[];
  readonly first: Node;

  constructor(
    private readonly scenario: ColdScenario,
    private readonly plant: ColdPlant | undefined,
  ) {
    this.actors = [...scenario.actors, "background"];
    const places = this.actors.map(() => this.places.numberOf({ at: "start" }));
    this.first = nodeOf(this.states.numberOf(scenario.start), places);
  }

  /** The situations that the scenario is there for and that the search has not met. */
  get missed(): Situation[] {
    return this.scenario.reaches.filter((each) => !this.reached.has(each));
  }

  steps(node: Node, actor: number): Step<Node>[] {
    const from = node.places[actor] as number;
    const key = `${node.state} ${actor} ${from}`;
    let moves = this.moves.get(key);
    if (!moves) {
      moves = [...this.movesOf(this.actors[actor] as string, this.states.at(node.state), this.places.at(from))].map(
        ([label, state, place]) => [label, this.states.numberOf(state), this.places.numberOf(place)],
      );
      this.moves.set(key, moves);
    }
    return moves.map(([label, state, place]) => [label, nodeOf(state, node.places.with(actor, place))]);
  }

  nextOf(node: Node, actor: number): string {
    return this.places.at(node.places[actor] as number).at;
  }

  check({ state }: Node): void {
    if (!this.checked.has(state)) check(this.states.at(state), this.plant);
    this.checked.add(state);
  }

  private movesOf(me: string, state: State, place: ProgramState): Moves<ProgramState> {
    if (place.at === DONE.at) return [];
    if (!(me in ACTORS)) return this.background(state, place);
    const { plant, reached, scenario } = this;
    // An actor gets only program positions that it has yielded itself.
    const actor = ACTORS[me as keyof typeof ACTORS] as unknown as Actor<ProgramState>;
    // No blank's name is used twice, so a second writer or lock stands for the second try of the first.
    const birthsMax = [...scenario.actors].filter((each) => TAKERS.includes(each)).length > 1 ? 1 : 2;
    return actor(state, place, { me, plant, reached, birthsMax, isBirthInSteps: scenario.isBirthInSteps ?? false });
  }

  private *background(state: State, place: ProgramState): Moves<ProgramState> {
    if (state.ended !== state.covered) yield ["checkpoint", checkpoint(state), place];
    if (state.covered !== state.manifest.passed) yield ["compaction", compact(state, this.plant), place];
    for (const each of this.scenario.mortal)
      if (state.begun.includes(each) && !state.ended.includes(each))
        yield [`a survivor closes ${each}`, close(state, each), place];
  }
}
