import { GlobError, parseGlob, type Sequence, SLASH, type Term } from "./glob-syntax.js";

export { GlobError };

/**
 * The most states in the automaton (NFA) of one glob. A character of the glob adds at most three states, and requests
 * limit the length of a glob. So only a glob with many ranges such as `{1..999}` reaches this limit.
 */
const STATES_MAX = 4_096;
/** `match` yields after visiting about this many states, so that its caller can let other work run. */
const PAUSE_STATES = 20_000;

interface State {
  /** Tests the next character. A state without this has only epsilon transitions. */
  readonly fits?: (code: number) => boolean;
  /** A negative lookahead: the transition is taken only if this does not match the rest of the path component. */
  readonly unless?: Glob;
  readonly next: State[];
  /** The number of the last matching step that visited this state. It prevents a second visit in the same step. */
  step: number;
}

/**
 * The one matcher for globs. It simulates an NFA (Thompson's construction), so a path takes one step for each
 * character, and a step visits each state at most once. A regular expression would backtrack.
 */
export class Glob {
  private readonly end: State = { next: [], step: 0 };
  private readonly start: State;
  private step = 0;

  private constructor(
    terms: Sequence,
    private readonly size: { states: number; readonly statesMax: number },
  ) {
    this.start = this.sequence(terms, this.end);
  }

  /** Throws GlobError. */
  static parse(glob: string): Glob {
    return new Glob(parseGlob(glob), { states: 0, statesMax: STATES_MAX });
  }

  /** Compiles terms that were parsed elsewhere, as for a .gitignore. That parser must bound their number. */
  static of(terms: Sequence): Glob {
    return new Glob(terms, { states: 0, statesMax: Number.POSITIVE_INFINITY });
  }

  /** With `orAbove`, it is enough that a directory above `path` matches. */
  matches(path: string, orAbove = false): boolean {
    const match = this.match(path, orAbove);
    for (let step = match.next(); ; step = match.next()) if (step.done) return step.value;
  }

  /** Like `matches`, but yields periodically. In the worst case, a match visits millions of states. */
  *match(path: string, orAbove: boolean): Generator<undefined, boolean> {
    let states = this.follow([this.start], path, 0);
    let isEnd = this.end.step === this.step;
    for (let at = 0, stepped = 0; at < path.length; ) {
      const code = path.codePointAt(at) as number;
      if (orAbove && code === SLASH && isEnd) return true;
      if (states.length === 0) return false;
      at += code > 0xffff ? 2 : 1;
      const next: State[] = [];
      for (const state of states) if (state.fits?.(code)) next.push(state.next[0] as State);
      states = this.follow(next, path, at);
      isEnd = this.end.step === this.step;
      stepped += this.size.states;
      if (stepped < PAUSE_STATES) continue;
      stepped = 0;
      yield;
    }
    return isEnd;
  }

  /**
   * Returns the NFA states that are active after reading `directory/`; "" is the root. The states alone decide which
   * paths below the directory can match, so callers can reason about a subtree without listing it.
   *
   * If the set is empty, nothing below the directory matches. If the set for B includes the set for A, then `B/x`
   * matches whenever `A/x` does.
   */
  waysBelow(directory: string): ReadonlySet<object> {
    const prefix = directory && `${directory}/`;
    let reached = [this.start];
    for (let at = 0; at < prefix.length && reached.length > 0; ) {
      const code = prefix.codePointAt(at) as number;
      reached = this.follow(reached, prefix, at).flatMap(({ fits, next }) => (fits?.(code) ? next : []));
      at += code > 0xffff ? 2 : 1;
    }
    // Follow the epsilon transitions, but stop at negations: they depend on the next path component, which is unknown.
    const seen = new Set(reached);
    for (const { fits, unless, next } of seen) if (!fits && !unless) for (const each of next) seen.add(each);
    return new Set([...seen].filter(({ fits, unless }) => fits || unless));
  }

  /** Begins a step. Returns the states in the epsilon closure of `open` that consume a character. */
  private follow(open: State[], path: string, at: number): State[] {
    const waiting: State[] = [];
    this.step += 1;
    for (let state = open.pop(); state; state = open.pop()) {
      if (state.step === this.step) continue;
      state.step = this.step;
      if (state.fits) waiting.push(state);
      else if (!state.unless?.matches(path.slice(at).split("/", 1)[0] as string))
        for (const next of state.next) open.push(next);
    }
    return waiting;
  }

  private sequence(terms: Sequence, next: State): State {
    return terms.reduceRight((after, term) => this.term(term, after), next);
  }

  private term(term: Term, next: State): State {
    this.size.states += 1;
    if (this.size.states > this.size.statesMax) throw new GlobError("is too large: split it, or shorten its ranges");
    if (term.is === "character") return { fits: term.fits, next: [next], step: 0 };
    if (term.is === "choice") return { next: term.among.map((each) => this.sequence(each, next)), step: 0 };
    if (term.is === "unless") return { unless: new Glob(term.body, this.size), next: [next], step: 0 };
    const loop: State = { next: [next], step: 0 };
    const body = this.sequence(term.body, loop);
    loop.next.push(body);
    return term.isOptional ? loop : body;
  }
}

/** Says why a glob is refused, in words that follow "the glob"; undefined for a valid one. */
export function problemOfGlobSyntax(glob: string): string | undefined {
  try {
    Glob.parse(glob);
    return undefined;
  } catch (error) {
    if (error instanceof GlobError) return error.message;
    throw error;
  }
}
