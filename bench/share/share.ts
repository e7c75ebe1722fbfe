import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";

export const FILE_BYTES = 300;
const FILES_A_DIRECTORY = 100;
const DIRECTORIES_A_USER = 10;
const DAMAGED_MAX = 1_000;

/** A tree of small files that do not compress. Their bytes follow from their paths, so a check needs no copy. */
export class Share {
  /** How many files `damage` overwrites. */
  readonly damaged: number;

  constructor(
    readonly root: string,
    readonly files: number,
  ) {
    this.damaged = Math.min(DAMAGED_MAX, Math.ceil(files / 10));
  }

  write(): void {
    for (const { directory, contents } of directoriesOf(this.files)) {
      mkdirSync(`${this.root}/${directory}`, { recursive: true });
      for (const [name, bytes] of contents) writeFileSync(`${this.root}/${directory}/${name}`, bytes);
    }
  }

  damage(): void {
    for (const { directory, contents } of directoriesOf(this.damaged))
      for (const name of contents.keys()) writeFileSync(`${this.root}/${directory}/${name}`, "bad\n");
  }

  /** Throws unless each directory below `root` has exactly the files and bytes that `write` gave it. */
  check(root = this.root): void {
    for (const { directory, contents } of directoriesOf(this.files)) {
      assert.deepEqual(readdirSync(`${root}/${directory}`).sort(), [...contents.keys()].sort());
      for (const [name, bytes] of contents)
        assert(readFileSync(`${root}/${directory}/${name}`).equals(bytes), `${directory}/${name} has other bytes`);
    }
  }
}

function* directoriesOf(files: number): Generator<{ directory: string; contents: Map<string, Buffer> }> {
  for (let number = 0; number * FILES_A_DIRECTORY < files; number++) {
    const directory = `u${Math.floor(number / DIRECTORIES_A_USER)}/d${number % DIRECTORIES_A_USER}`;
    const count = Math.min(FILES_A_DIRECTORY, files - number * FILES_A_DIRECTORY);
    const bytes = createHash("shake128", { outputLength: count * FILE_BYTES })
      .update(directory)
      .digest();
    const contents = new Map<string, Buffer>();
    for (let at = 0; at < count; at++)
      contents.set(`file-${at}.txt`, bytes.subarray(at * FILE_BYTES, (at + 1) * FILE_BYTES));
    yield { directory, contents };
  }
}
