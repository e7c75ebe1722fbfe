import assert from "node:assert/strict";
import type { Reported } from "./ledger.js";

/** A write into a live file that begins. */
export interface LiveWrite {
  readonly path: string;
  readonly before: string;
  readonly position: number;
  readonly text: string;
}

/** Checks what appends in place write into live files. */
export class LiveWrites {
  private readonly writes: (LiveWrite & { readonly isTouched: boolean })[] = [];

  /** `mayBeCommitted` is false if no operation waits to be published. `isTouched`: another program made the file. */
  see(write: LiveWrite, mayBeCommitted: boolean, isTouched: boolean): void {
    const { path, before, position, text } = write;
    const there = before.slice(position, position + text.length);
    assert(position <= before.length && isPartOf(there, text), `I3: an append writes over other bytes of ${path}`);
    assert(there === text || mayBeCommitted, `I2: ${path} gets bytes that are not committed`);
    this.writes.push({ ...write, isTouched });
  }

  /** Whether a power cut during one of the writes can have left `content`. */
  explains(content: string): boolean {
    return this.writes.some(
      ({ before, position, text }) =>
        content.startsWith(before.slice(0, position)) && isPartOf(content.slice(position), text),
    );
  }

  checkPath(path: string, history: readonly Reported[]): void {
    for (const { before, position, text, isTouched } of this.writes.filter((write) => write.path === path))
      assert(
        history.some(({ content }) =>
          isTouched ? content?.includes(text) : content?.startsWith(before.slice(0, position) + text),
        ),
        `I2: ${path} got bytes that are not committed: ${text.slice(0, 40)}`,
      );
  }
}

const isPartOf = (found: string, text: string): boolean =>
  found.length <= text.length && [...found].every((letter, at) => letter === "\0" || letter === text[at]);
