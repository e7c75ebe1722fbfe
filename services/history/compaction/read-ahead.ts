import type { Content } from "../../model/content.js";
import type { Store } from "../../storage/objects/store.js";

/** The maximum number and size of prefetched objects. */
const OBJECTS_MAX = 16;
const OBJECT_BYTES_MAX = 1024 * 1024;

const isSmallObject = ({ body, sizeBytes }: Content): boolean =>
  "object" in body && !body.delta && sizeBytes <= OBJECT_BYTES_MAX;

/**
 * Prefetches small objects (content files) for the pack writer. Reading an object takes several file system calls, and
 * each waits for a turn of the event loop. If compaction read them one at a time, it would fall behind callers that
 * write many concurrently.
 */
export class ObjectReadAhead implements AsyncDisposable {
  private readonly order: readonly Content[];
  private readonly positions: ReadonlyMap<Content, number>;
  /** Prefetches by index in `order`. A failed one yields undefined; the ordinary read then reports the error. */
  private readonly begun = new Map<number, Promise<Uint8Array[] | undefined>>();
  private next = 0;

  /** `contents` are in the order in which they are most likely read. */
  constructor(
    private readonly store: Pick<Store, "read">,
    contents: readonly Content[],
  ) {
    this.order = contents.filter(isSmallObject);
    this.positions = new Map(this.order.map((content, position) => [content, position]));
  }

  async *read(content: Content): AsyncGenerator<Uint8Array> {
    const position = this.positions.get(content);
    yield* (position !== undefined && (await this.take(position))) || this.store.read(content);
  }

  private async take(position: number): Promise<Uint8Array[] | undefined> {
    for (this.next = Math.max(this.next, position); this.next < position + OBJECTS_MAX; this.next++) {
      const content = this.order[this.next];
      if (content) this.begun.set(this.next, this.readWhole(content));
    }
    let chunks: Uint8Array[] | undefined;
    // Discard earlier prefetches: the pack writer has skipped those contents as duplicates.
    for (const [at, reading] of this.begun) {
      if (at > position) break;
      const read = await reading;
      if (at === position) chunks = read;
      this.begun.delete(at);
    }
    return chunks;
  }

  private async readWhole(content: Content): Promise<Uint8Array[] | undefined> {
    const chunks: Uint8Array[] = [];
    try {
      for await (const chunk of this.store.read(content)) chunks.push(chunk);
      return chunks;
    } catch {
      return undefined;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.begun.values());
  }
}
