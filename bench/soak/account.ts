import type { Content } from "./content.js";
import { Fold } from "./fold.js";
import { describe, type Reported } from "./reported.js";
import { Violation } from "./violation.js";

/** The effect of a change on the content of a path. Undefined stands for no content. */
export type Effect = (before: Content | undefined) => Content | undefined;

/** A change that was requested. If its outcome stayed unknown, it also notes on which paths it was found later. */
export class Change {
  readonly found = new Set<string>();
  private readonly missed = new Set<string>();
  /** When the caller gave up and left the outcome unknown. */
  leftMs = Number.POSITIVE_INFINITY;

  constructor(
    readonly id: string,
    readonly effects: ReadonlyMap<Account, Effect>,
  ) {}

  /** Notes whether the change is in the history of `path`. It must be on all of its paths or on none (I17). */
  resolve(path: string, isFound: boolean): void {
    (isFound ? this.found : this.missed).add(path);
    if (this.found.size > 0 && this.missed.size > 0)
      throw Violation.at(
        path,
        `${this.id} was answered UNKNOWN, so it is on all of its paths or on none (I17)`,
        `it is on ${[...this.found].join(", ")} and not on ${[...this.missed].join(", ")}`,
      );
  }
}

/** What a read has shown of a live file. */
export interface Seen {
  readonly revision: number;
  readonly sha256: string;
}

/** How many revisions are kept one by one. The fold covers all others. */
const RECENT_MAX = 16;
/** Longer than a call with all its waits. After this time, an open change is either there or will never be (I5). */
const OPEN_MS_MAX = 60_000;

/**
 * Everything that a worker knows about a path which only it changes, from the answers to its calls. Its size does not
 * grow with the number of changes.
 */
export class Account {
  revision = 0;
  content: Content | undefined;
  readonly fold = new Fold();
  readonly recent: Reported[] = [];
  /** Changes whose outcome is still unknown. */
  open: readonly Change[] = [];

  constructor(readonly path: string) {}

  /** Whether the path may differ from what is known, because of an open change. */
  get isInDoubt(): boolean {
    return this.open.length > 0;
  }

  get sha256(): string {
    return this.content?.sha256 ?? "";
  }

  leaveOpen(change: Change): void {
    change.leftMs = performance.now();
    this.open = [...this.open, change];
  }

  /** Adds the next revision, which `change` made and whose effect it must have. */
  enter(reported: Reported, change: Change): void {
    const known = `revision ${this.revision} is the newest`;
    if (reported.revision !== this.revision + 1)
      throw Violation.at(this.path, known, `${describe(reported)} comes next`);
    const content = change.effects.get(this)?.(this.content);
    const due = { ...reported, id: change.id, sha256: content?.sha256 ?? "" };
    if (reported.id !== due.id || reported.sha256 !== due.sha256)
      throw Violation.at(this.path, describe(due), describe(reported));
    this.revision = reported.revision;
    this.content = content;
    this.fold.add(reported);
    this.recent.push(reported);
    if (this.recent.length > RECENT_MAX) this.recent.shift();
    if (!this.open.includes(change)) return;
    this.open = this.open.filter((each) => each !== change);
    change.resolve(this.path, true);
  }

  /** Learns new revisions, oldest first. Only open changes can have made them. Returns whether there were any. */
  learn(history: readonly Reported[]): boolean {
    for (const reported of history) {
      const change = this.open.find(({ id }) => id === reported.id);
      if (!change) throw Violation.at(this.path, `revision ${this.revision} is the newest`, describe(reported));
      this.enter(reported, change);
    }
    return history.length > 0;
  }

  /** An open change that is still not there after a long time counts as NOT_COMMITTED from now on. */
  giveUp(nowMs = performance.now()): void {
    for (const change of this.open) {
      if (nowMs - change.leftMs < OPEN_MS_MAX) continue;
      this.open = this.open.filter((each) => each !== change);
      change.resolve(this.path, false);
    }
  }

  /** Whether a live file, or its absence, agrees with what is known. */
  is(seen: Seen | undefined): boolean {
    return seen ? seen.revision === this.revision && seen.sha256 === this.sha256 : this.content === undefined;
  }

  describe(): string {
    const open = this.open.map(({ id }) => `, perhaps ${id}`).join("");
    const last = this.recent.at(-1);
    return (last ? describe(last) : "nothing") + open;
  }
}
