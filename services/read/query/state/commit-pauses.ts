import { randomUUID } from "node:crypto";
import type { Leases } from "../../../locks/leases/leases.js";
import { waitFor } from "../../../model/async/waiting.js";
import { ancestorsOf, isWithin } from "../../../model/paths/path.js";

/** The longest pause. It is what a reader that dies during a pause can cost the writers. */
export const PAUSE_MS_MAX = 4_000;
/** How many paths all pauses together may name, with the directories above them. Further pauses are ignored. */
const PATHS_MAX = 200_000;

interface Pause {
  readonly trees: ReadonlySet<string>;
  readonly above: ReadonlySet<string>;
  readonly ended: Promise<unknown>;
  readonly end: () => void;
}

export const overlaps = (one: string, other: string): boolean => isWithin(one, other) || isWithin(other, one);

/**
 * Lets a consistent read ask all replicas to delay commits in its trees, so that steady writes cannot starve it. A lease
 * would not do: it waits for clients' locks, and does not stop their holders. A pause is only a hint, and no result
 * depends on it. A change waits only for the pauses in force when it arrives, so readers cannot starve it either.
 */
export class CommitPauses {
  private readonly pauses = new Map<string, Pause>();
  private paths = 0;

  constructor(private readonly leases: Pick<Leases, "pauseHeard" | "sendPause">) {
    leases.pauseHeard.subscribe((words) => this.hear(words));
  }

  /** Begins a pause of exactly these paths and all below them. It lasts for `ms`, or until its disposal. */
  begin(paths: readonly string[], ms: number): Disposable {
    const id = randomUUID();
    this.send([id, String(ms), ...paths.map(encode)]);
    return { [Symbol.dispose]: () => this.send([id, "0"]) };
  }

  /** What a change of these paths waits for before it commits. Undefined if it need not wait. */
  before(changes: readonly { readonly path: string }[]): Promise<unknown> | undefined {
    if (this.pauses.size === 0) return undefined;
    const covering = [...new Set(changes.flatMap(({ path }) => [path, ...ancestorsOf(path)])), ""];
    const met = [...this.pauses.values()].filter(
      ({ trees, above }) => covering.some((path) => trees.has(path)) || changes.some(({ path }) => above.has(path)),
    );
    return met.length > 0 ? Promise.all(met.map(({ ended }) => ended)) : undefined;
  }

  private send(words: readonly string[]): void {
    this.hear(words);
    this.leases.sendPause(words);
  }

  /** Each lock server delivers each message, and Redis is untrusted input. */
  private hear([id = "", duration, ...words]: readonly string[]): void {
    const ms = Math.min(Number(duration), PAUSE_MS_MAX);
    if (!(ms > 0)) this.pauses.get(id)?.end();
    else if (!this.pauses.has(id) && this.paths + words.length < PATHS_MAX) {
      const trees = new Set(words.map(decode));
      const above = new Set<string>();
      for (const tree of trees)
        if (this.paths + above.size < PATHS_MAX) for (const each of ancestorsOf(tree)) above.add(each);
      const size = 1 + trees.size + above.size;
      this.paths += size;
      const { promise, resolve: end } = Promise.withResolvers<void>();
      const ended = waitFor(promise, ms, undefined, false).then(() => {
        this.pauses.delete(id);
        this.paths -= size;
      });
      this.pauses.set(id, { trees, above, ended, end });
    }
  }
}

const encode = (path: string): string => Buffer.from(path).toString("base64url");
const decode = (word: string): string => Buffer.from(word, "base64url").toString();
