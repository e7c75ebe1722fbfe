/**
 * The state of the model: the names on the volume, the journals, and the truth with which answers are compared. A step
 * changes a copy. Names stand for files and directories as in docs/internals/storage-format.md. The value of a file is
 * the operation whose content it has.
 */
import { hash } from "node:crypto";

/** `<incarnation><number>`: "A1" is the first operation of incarnation A. */
export type Operation = string;
export type Path = string;
/** What an operation does to one path. `look` only reads it, like the checks of a transaction. */
export type Kind = "write" | "create" | "delete" | "look";

export const NOTHING = "-";
export const incarnationOf = (operation: Operation): string => operation.slice(0, 1);

export interface Change {
  readonly path: Path;
  readonly kind: Kind;
  readonly epoch: number;
  readonly base: Operation;
  /** Its position in its group, which stands for the number of its revision. */
  readonly place?: number;
  /** For a delete: its file moves to this path, where it takes the place of its copy. */
  readonly to?: Path;
}

export interface RecordEntry {
  /** The incarnation in whose journal the record is. */
  readonly by: string;
  readonly record: Operation;
  readonly changes: readonly Change[];
  readonly request: string | undefined;
  /** The last operation of its group. */
  readonly leader?: Operation;
}

export interface AbortEntry {
  readonly by: string;
  readonly abort: Operation;
}

/** One durable entry of a journal. */
export type Entry = RecordEntry | AbortEntry;

/** Up to where all operations of a journal are resolved, like `Checkpoint` in storage.proto. */
export interface Checkpoint {
  readonly upTo: number;
  readonly foreignAborts: readonly Operation[];
}

export type Answer = "COMMITTED" | "NOT_COMMITTED";

export class State {
  constructor(
    readonly names: Map<string, string>,
    /** The names at the last sync of the file system. A power cut may go back to them. */
    public synced: ReadonlyMap<string, string>,
    readonly journal: Entry[],
    readonly checkpoints: Map<string, Checkpoint>,
    /** Operations for which nothing is left to do, as their incarnation knows in memory. */
    readonly settled: Set<Operation>,
    /** The truth: the committed operations of each path, oldest first. */
    readonly heads: Map<Path, readonly Operation[]>,
    readonly answers: Map<Operation, Answer>,
    /** The highest fencing token that a client lock got for a path. */
    readonly tokens: Map<Path, number>,
  ) {}

  copy(): State {
    return new State(
      new Map(this.names),
      this.synced,
      [...this.journal],
      new Map(this.checkpoints),
      new Set(this.settled),
      new Map(this.heads),
      new Map(this.answers),
      new Map(this.tokens),
    );
  }

  /** A short key, the same for equal states. */
  get key(): string {
    const parts = [this.names, this.synced, this.checkpoints, this.heads, this.answers, this.tokens];
    // Entries are ordered within each journal, but not between journals.
    const journal = this.journal.toSorted((left, right) => order(left.by, right.by));
    const text = JSON.stringify([...parts.map((part) => [...part].sort(byKey)), journal, [...this.settled].sort()]);
    return hash("sha1", text, "base64");
  }

  head(path: Path): Operation {
    return this.heads.get(path)?.at(-1) ?? NOTHING;
  }

  /** The content of the live file when `operation` is the head of `path`. Undefined means no file. */
  leftBy(operation: Operation, path: Path): Operation | undefined {
    const kind = this.recordOf(operation)?.changes.find((change) => change.path === path)?.kind;
    return operation === NOTHING || kind === "delete" ? undefined : operation;
  }

  recordOf(operation: Operation): RecordEntry | undefined {
    return this.records.find(({ record }) => record === operation);
  }

  get records(): readonly RecordEntry[] {
    return this.journal.filter((entry) => "record" in entry);
  }
}

const order = (left: string, right: string): number => (left < right ? -1 : Number(left > right));
const byKey = (left: readonly [string, unknown], right: readonly [string, unknown]): number => order(left[0], right[0]);
