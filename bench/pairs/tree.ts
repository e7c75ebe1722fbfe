import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import type { SafefileClient } from "@safefile/client";
import { all } from "../../test/support/all.js";

export const FILES = Number(process.env.FILES ?? 100);
export const FILE_BYTES = 4096;

/** The tree of one call. Each of its files has bytes of its own in each version, so that a purge finds no copies. */
export class Tree {
  readonly files: readonly string[];

  constructor(
    readonly client: SafefileClient,
    private readonly volume: string,
    readonly path: string,
  ) {
    this.files = Array.from({ length: FILES }, (_, at) => `${path}/${at}`);
  }

  contentOf(file: string, version: number): Buffer {
    return createHash("shake256", { outputLength: FILE_BYTES }).update(`${file}@${version}`).digest();
  }

  /**
   * Writes all files through the service, which leaves their paths hot. Returns the operation that ends the writing.
   */
  async write(version: number): Promise<string> {
    const steps = this.files.map((path) => ({ action: "write" as const, path, data: this.contentOf(path, version) }));
    return (await this.client.transaction(steps)).result.operationId;
  }

  /** Writes all files as another program does. */
  async writeDirectly(version: number): Promise<void> {
    await mkdir(`${this.volume}/${this.path}`, { recursive: true });
    await Promise.all(this.files.map((file) => writeFile(`${this.volume}/${file}`, this.contentOf(file, version))));
  }

  /** Reads the volume itself. `directory` is where the tree should be now. */
  async assertHolds(version: number, directory = this.path): Promise<void> {
    assert.equal((await readdir(`${this.volume}/${directory}`)).length, FILES, `the entries of ${directory}`);
    for (const file of this.files) {
      const live = await readFile(`${this.volume}/${directory}${file.slice(this.path.length)}`);
      assert.ok(live.equals(this.contentOf(file, version)), `${file} lacks version ${version}`);
    }
  }

  /** The revision numbers that the first and the last file have, newest first. */
  async assertRevisions(expected: readonly number[]): Promise<void> {
    for (const file of [this.files[0]!, this.files.at(-1)!]) {
      const found = (await all(this.client.revisions(file))).map(({ revision }) => Number(revision));
      assert.deepEqual(found, expected, `${file} has the revisions ${found.join(", ")}`);
    }
  }
}
