import { createHash } from "node:crypto";
import type { SafefileClient } from "@safefile/client";
import { contentOf } from "../crash/content.js";

/** Some go into the journal, with and without whole pages, and some into the store. */
const SIZES = [150, 4_096, 20_000, 60_000, 90_000];
const KEPT = 4;
/** A file that reaches this size is rewritten, so that none grows without end. */
const BYTES_MAX = 200_000;

/** The modes that files get. A staged file has 0600, which no copy of one of them over another gives. */
export const MODES = [0o604, 0o644, 0o664];

/** The state of a path at which there is nothing. */
export const ABSENT = "absent";

export const digestOf = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");

interface Known {
  readonly bytes: Buffer;
  readonly revision: number;
  readonly operation: string;
}

/**
 * Changes its files in every possible way, and knows every state that each of them may have. So a reader can tell at
 * any moment old and new content from anything else.
 */
export class MixedWriter {
  /** For each path the digests of all contents that it may have had, and ABSENT. */
  readonly states = new Map<string, Set<string>>();
  /** Files that are moved back and forth. At any moment at least one of the two names leads to the file. */
  readonly moved: readonly (readonly [string, string])[];
  readonly done = new Map<string, number>();
  private readonly held = new Map<string, Known>();
  private made = 0;

  constructor(
    private readonly client: SafefileClient,
    private readonly name: string,
  ) {
    this.moved = [
      [`${name}/here`, `${name}/there`],
      [`${name}/tree/below/file`, `${name}/other-tree/below/file`],
    ];
  }

  /** Creates the files that always exist. */
  async begin(): Promise<void> {
    for (const path of this.kept) await this.write(path, SIZES[1] as number);
    for (const [here, there] of this.moved) {
      await this.write(here, SIZES[1] as number);
      this.may(there, (this.held.get(here) as Known).bytes);
      for (const each of [here, there]) this.may(each, ABSENT);
    }
  }

  private get kept(): string[] {
    return Array.from({ length: KEPT }, (_, at) => `${this.name}/kept-${at}`);
  }

  /** Makes one change, of a random kind to random files. */
  async change(): Promise<void> {
    const [kind, make] = one(Object.entries(this.kinds));
    await make(one(this.kept));
    this.done.set(kind, (this.done.get(kind) ?? 0) + 1);
  }

  private readonly kinds: Readonly<Record<string, (path: string) => Promise<unknown>>> = {
    write: (path) => this.write(path, one(SIZES)),
    create: async () => {
      const path = `${this.name}/new-${this.made}`;
      this.may(path, ABSENT);
      await this.write(path, one(SIZES));
      const target = `${path}-moved`;
      const { bytes } = this.held.get(path) as Known;
      for (const each of [ABSENT, digestOf(bytes)]) this.may(target, each);
      await this.client.move(path, target);
      await this.client.remove(target);
    },
    upload: async (path) => {
      const bytes = this.content(path, one(SIZES));
      this.knows(path, bytes, await this.client.upload(path, bytes));
    },
    append: async (path) => {
      const before = this.held.get(path) as Known;
      if (before.bytes.length > BYTES_MAX) return this.write(path, one(SIZES));
      const added = contentOf(`${this.name}-added`, one(SIZES));
      const bytes = this.may(path, Buffer.concat([before.bytes, added]));
      this.knows(path, bytes, (await this.client.append(path, added)).result);
    },
    patch: async (path) => {
      const before = this.held.get(path) as Known;
      const data = Buffer.from(`patched ${this.made++} `);
      const offset = Math.floor(Math.random() * (before.bytes.length - data.length));
      const bytes = Buffer.from(before.bytes);
      data.copy(bytes, offset);
      this.may(path, bytes);
      this.knows(path, bytes, await this.client.patch(path, [{ offset, length: data.length, data }]));
    },
    copy: async (path) => {
      const target = this.kept.find((each) => each !== path) as string;
      const { bytes } = this.held.get(path) as Known;
      this.may(target, bytes);
      this.knows(target, bytes, await this.client.copy(path, target, { overwrite: true }));
    },
    attributes: async (path) => {
      const { bytes } = this.held.get(path) as Known;
      this.knows(path, bytes, await this.client.setAttributes(path, { mode: one(MODES) }));
    },
    move: () => this.move("here", "there"),
    "move of a tree": () => this.move("tree", "other-tree"),
    transaction: async () => {
      const writes = this.kept.slice(1).map((path) => ({ path, data: this.content(path, one(SIZES)) }));
      const { items } = await this.client.transaction(writes.map((each) => ({ ...each, action: "write" as const })));
      const operation = items[0]?.revision?.operationId ?? "";
      for (const [at, { path, data }] of writes.entries())
        this.held.set(path, { bytes: data, revision: Number(items[at]?.revision?.revision), operation });
    },
    rollback: async (path) => {
      const before = this.held.get(path) as Known;
      await this.write(path, one(SIZES));
      this.knows(path, before.bytes, await this.client.rollback(path, before.revision));
    },
    restore: async (path) => {
      const before = this.held.get(path) as Known;
      await this.write(path, one(SIZES));
      const { restoreId } = await this.client.startRestore(path, { asOf: { operation: before.operation } });
      for await (const _event of this.client.watchRestore(restoreId));
      await this.write(path, one(SIZES));
    },
  };

  private async move(...names: [string, string]): Promise<void> {
    const [here, there] = names.map((each) => `${this.name}/${each}`) as [string, string];
    await this.client.move(here, there);
    await this.client.move(there, here);
  }

  private async write(path: string, sizeBytes: number): Promise<void> {
    const bytes = this.content(path, sizeBytes);
    this.knows(path, bytes, await this.client.write(path, bytes));
  }

  private content(path: string, sizeBytes: number): Buffer {
    this.made += 1;
    return this.may(path, contentOf(`${this.name}-${this.made}`, sizeBytes));
  }

  /** Notes a state before the change is requested, because from then on a reader may find it. */
  private may<State extends Buffer | string>(path: string, state: State): State {
    const states = this.states.get(path) ?? new Set();
    this.states.set(path, states.add(typeof state === "string" ? state : digestOf(state)));
    return state;
  }

  private knows(path: string, bytes: Buffer, result: Awaited<ReturnType<SafefileClient["write"]>>): void {
    const { revision = 0n, operationId = "" } = result.revision ?? {};
    this.held.set(path, { bytes, revision: Number(revision), operation: operationId });
  }
}

const one = <T>(some: readonly T[]): T => some[Math.floor(Math.random() * some.length)] as T;
