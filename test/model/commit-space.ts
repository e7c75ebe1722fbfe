/** The states of the commit protocol's model. At each one it also tries a kill of all replicas and a power cut. */
import type { Call, Program } from "./calls.js";
import { baton, live, stagingOf } from "./calls.js";
import type { Plant } from "./plants.js";
import { Replica } from "./programs.js";
import { assertWhole, cutAndReplay } from "./replay.js";
import { type Space, type Step, Violation } from "./search.js";
import type { State } from "./state.js";

export interface Scenario {
  readonly start: State;
  readonly programs: readonly (() => Program)[];
  /** What a new replica does before its first change. */
  readonly first?: (incarnation: string) => Program;
}

/** The position of a program. The replies that it has received determine its next call. */
interface ProgramState {
  readonly program: number;
  readonly replies: readonly unknown[];
  readonly next: Call<unknown> | undefined;
  readonly after: Map<string, ProgramState>;
}

interface Node {
  readonly state: State;
  readonly places: readonly ProgramState[];
  readonly key: string;
}

export class CommitSpace implements Space<Node> {
  private readonly cut = new Set<string>();
  private readonly ids = new Map<ProgramState, number>();
  readonly first: Node;
  readonly actors: readonly string[];

  constructor(
    private readonly scenario: Scenario,
    private readonly plant: Plant | undefined,
  ) {
    this.actors = scenario.programs.map((_, program) => String(program + 1));
    const places = scenario.programs.map((_, program) => this.place(program, []));
    this.first = this.node(scenario.start, places);
  }

  steps(node: Node, actor: number): Step<Node>[] {
    let place = node.places[actor] as ProgramState;
    if (!place.next) return [];
    const state = node.state.copy();
    const labels: string[] = [];
    do {
      labels.push(place.next.label);
      place = this.follow(place, place.next.run(state));
    } while (place.next?.isPrivate);
    return [[labels.join("; "), this.node(state, node.places.with(actor, place))]];
  }

  nextOf(node: Node, actor: number): string {
    return node.places[actor]?.next?.label ?? "";
  }

  private node(state: State, places: readonly ProgramState[]): Node {
    return { state, places, key: `${state.key}${places.map((place) => this.ids.get(place)).join()}` };
  }

  private follow(place: ProgramState, reply: unknown): ProgramState {
    const key = JSON.stringify(reply) ?? "";
    const known = place.after.get(key);
    if (known) return known;
    const reached = this.place(place.program, [...place.replies, reply]);
    place.after.set(key, reached);
    return reached;
  }

  /** Runs the program again from its beginning, because a generator cannot be copied. */
  private place(program: number, replies: readonly unknown[]): ProgramState {
    const running = (this.scenario.programs[program] as () => Program)();
    let at = running.next();
    for (const reply of replies) at = running.next(reply);
    const place = { program, replies, next: at.done ? undefined : at.value, after: new Map() };
    this.ids.set(place, this.ids.size);
    return place;
  }

  /**
   * Kills all processes, or cuts the power. Committed changes must be there, and new replicas must be able to go on.
   */
  check({ state }: Node): void {
    const { key } = state;
    if (this.cut.has(key)) return;
    this.cut.add(key);
    const killed = state.copy();
    killed.names.set(stagingOf("X"), "directory");
    if (this.scenario.first) runAlone(killed, this.scenario.first("X"));
    goOn(killed, "X", this.plant);
    for (const names of [state.names, state.synced]) {
      const replayed = cutAndReplay(state, names, this.plant);
      goOn(replayed, "Y", this.plant);
      // Another power cut, which loses all names that the new operations have changed.
      goOn(cutAndReplay(replayed, replayed.synced, this.plant), "W", this.plant);
    }
  }
}

/** A new replica changes each path. It must find all committed changes, and must be able to commit its own. */
function goOn(state: State, incarnation: string, plant: Plant | undefined): void {
  const replica = new Replica(plant);
  state.names.set(stagingOf(incarnation), "directory");
  for (const [index, path] of [...state.heads.keys()].entries()) {
    const operation = `${incarnation}${index + 1}`;
    runAlone(state, replica.change({ operation, changes: { [path]: "write" } }));
    if (state.answers.get(operation) !== "COMMITTED")
      throw new Violation(
        `progress: nobody can change ${path} any more, whose baton is ${state.names.get(baton(path))}`,
      );
    runAlone(state, replica.raise(`${incarnation}9`, path));
  }
  for (const dead of "ABCD") runAlone(state, replica.finishCommitted(dead));
  assertWhole(state);
  for (const path of state.heads.keys())
    if (state.names.get(live(path)) !== state.leftBy(state.head(path), path))
      throw new Violation(`I2: ${path} is not what its head left`);
}

export function runAlone(state: State, program: Program): void {
  for (let at = program.next(); !at.done; ) at = program.next(at.value.run(state));
}
