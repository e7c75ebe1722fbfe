/** Searches all orders in which the actors of a model can take their steps, breadth first. */

/** A broken promise. */
export class Violation extends Error {}

/** What an actor did, and where that leads. */
export type Step<Node> = readonly [label: string, reached: Node];

/** The states of a model. Equal states have equal keys. `steps` and `check` throw a Violation. */
export interface Space<Node extends { readonly key: string }> {
  readonly first: Node;
  readonly actors: readonly string[];
  /** Every step that an actor may take next. */
  steps(node: Node, actor: number): readonly Step<Node>[];
  /** Names that step, for the last line of a trace. */
  nextOf(node: Node, actor: number): string;
  /** Tests what must hold even if all actors stop here. */
  check(node: Node): void;
}

export interface Result {
  readonly states: number;
  /** False when the search reached its limit before it had seen all states. */
  readonly isComplete: boolean;
  readonly violation: { readonly message: string; readonly steps: readonly string[] } | undefined;
}

export interface Limits {
  readonly timeMsMax?: number;
  readonly statesMax?: number;
}

/** The last step of the shortest way to a state. */
interface Way {
  readonly before: Way | undefined;
  readonly actor: number;
  readonly label: string;
}

export function search<Node extends { readonly key: string }>(
  space: Space<Node>,
  { timeMsMax = Infinity, statesMax = Infinity }: Limits = {},
): Result {
  const endMs = performance.now() + timeMsMax;
  const seen = new Set([space.first.key]);
  const trace = (way: Way | undefined): string[] =>
    way ? [...trace(way.before), `${space.actors[way.actor]}: ${way.label}`] : [];
  let wave: [Node, Way | undefined][] = [[space.first, undefined]];
  while (wave.length > 0) {
    const next: typeof wave = [];
    for (const [node, before] of wave) {
      if (seen.size > statesMax || performance.now() > endMs)
        return { states: seen.size, isComplete: false, violation: undefined };
      let actor = -1;
      try {
        space.check(node);
        for (actor = 0; actor < space.actors.length; actor++)
          for (const [label, reached] of space.steps(node, actor)) {
            if (seen.has(reached.key)) continue;
            seen.add(reached.key);
            next.push([reached, { before, actor, label }]);
          }
      } catch (error) {
        if (!(error instanceof Violation)) throw error;
        const last = actor < 0 ? "all stop" : `${space.actors[actor]}: ${space.nextOf(node, actor)}`;
        const violation = { message: error.message, steps: [...trace(before), last] };
        return { states: seen.size, isComplete: false, violation };
      }
    }
    wave = next;
  }
  return { states: seen.size, isComplete: true, violation: undefined };
}
