import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";

/** What a caller was told of one path, in the form that judge/file.go reads. */
export interface Answer {
  /** The condition did not hold, or there was nothing to remove. */
  readonly refused?: true;
  /** The revision that was found or made, 0 for none. Missing in a refusal that does not name it. */
  readonly revision?: number;
  /** In hex; "" for no file. */
  readonly sha256?: string;
  /** For a change: the revision that holds the content before it, 0 for none. */
  readonly before?: number;
}

export interface Asked {
  readonly path: string;
  readonly caller: number;
  readonly do: "read" | "write" | "append" | "remove";
  readonly text?: string;
  /** The revision that the change requires, 0 for none; null for any. */
  readonly if: number | null;
}

export interface Call extends Asked {
  /** Nanoseconds since the process began. */
  readonly start: number;
  /** Null when the outcome of a change is unknown. */
  readonly end: number | null;
  readonly answer: Answer | null;
}

export const hexOf = (sha256: Uint8Array): string => Buffer.from(sha256).toString("hex");
export const sha256Of = (bytes: Uint8Array | string): string => createHash("sha256").update(bytes).digest("hex");
export const nowNs = (): number => Math.round(performance.now() * 1e6);

/** All calls with their answers, in the order of the answers. */
export class History {
  readonly calls: Call[] = [];
  /** How many changes were made in a group with an earlier one. */
  grouped = 0;
  private readonly changes = new Set<string>();

  /** Only the changes of a group have the same path and time. */
  noteChange(pathAndTime: string): void {
    if (this.changes.has(pathAndTime)) this.grouped += 1;
    this.changes.add(pathAndTime);
  }

  /** Adds a call that was answered just now, or one of unknown outcome. */
  add(asked: Asked, start: number, answer: Answer | null): void {
    this.calls.push({ ...asked, start, end: answer && nowNs(), answer });
  }

  get lines(): string {
    return this.calls.map((call) => `${JSON.stringify(call)}\n`).join("");
  }

  save(file: string): Promise<void> {
    return writeFile(file, this.lines);
  }
}
