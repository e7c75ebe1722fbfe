import { dirname } from "node:path";
import type { Spares } from "./spares.js";
import { isFull, isSpending } from "./spending.js";
import type { Handle, Name, Volume } from "./volume.js";

/** Each release frees twice as many files as the one before. Another replica may refill them meanwhile. */
const RELEASES_MAX = 12;
const COPIED_BYTES = 1024 * 1024;
/** The files that a spare may replace. That brings back a name which a rival has removed: never a staged one (I3). */
const MOVABLE = /\/(history|journal|audit)\/|\/checkpoint\.\d+$/;

/** The calls that need room, for work that may use the reserve. Each first tries the room that the volume has. */
export class Spender {
  constructor(
    private readonly volume: Volume,
    private readonly spares: Spares,
    /** Called before the reserve is touched. */
    private readonly onSpend: () => void,
  ) {}

  /** Makes `call`. While the volume is full, `instead` may do its work with a spare; otherwise spares are released. */
  async withRoom<T>(call: () => Promise<T>, instead?: () => Promise<{ value: T } | false>): Promise<T> {
    for (let releases = 0; ; releases++) {
      try {
        return await call();
      } catch (error) {
        if (!isFull(error) || !isSpending()) throw error;
        this.onSpend();
        const done = await instead?.();
        if (done) return done.value;
        if (releases === RELEASES_MAX || !(await this.spares.release(2 ** releases))) throw error;
      }
    }
  }

  makeDirectory(name: Name, mode?: number): Promise<void> {
    const spare = async () => mode === undefined && (await this.spares.takeDirectory(name)) && { value: undefined };
    return this.withRoom(() => this.volume.makeDirectory(name, mode), spare);
  }

  async create(name: Name, mode = 0o600): Promise<Handle> {
    const spare = async () =>
      mode === 0o600 && (await this.spares.takeFile(name, 0)) && { value: await this.volume.openWrite(name) };
    return this.growing(name, await this.withRoom(() => this.volume.create(name, mode), spare));
  }

  async createWith(name: Name, content: string, sync: boolean): Promise<void> {
    await using handle = await this.create(name);
    await handle.write(Buffer.from(content), 0);
    if (sync) await handle.sync();
  }

  async openWrite(name: Name): Promise<Handle> {
    const handle = await this.volume.openWrite(name);
    return (await handle.stat()).sizeBytes === 0 ? this.growing(name, handle) : handle;
  }

  /** A new file that moves into a larger spare when it finds no room. Once it is synced, readers may have it open. */
  private growing(name: Name, first: Handle): Handle {
    let handle = first;
    let mayMove = MOVABLE.test(name.at);
    const write = (endBytes: number, call: () => Promise<void>): Promise<void> =>
      this.withRoom(call, async () => {
        const moved = mayMove && (await this.move(name, handle, endBytes));
        if (!moved) return false;
        handle = moved;
        return { value: await write(endBytes, call) };
      });
    const own: Partial<Handle> = {
      write: (bytes, position) => write(position + bytes.length, () => handle.write(bytes, position)),
      writeAll: (buffers, position) =>
        write(
          buffers.reduce((sum, { length }) => sum + length, position),
          () => handle.writeAll(buffers, position),
        ),
      sync: async () => {
        mayMove = false;
        await handle.sync();
      },
      [Symbol.asyncDispose]: async () => {
        // A pack stays, so it gives back the room that it has not used.
        if (name.at.includes("/packs/")) await trim(handle).catch(() => undefined);
        await handle[Symbol.asyncDispose]();
      },
    };
    return new Proxy(first, {
      get: (_, key) => {
        const value: unknown = Reflect.get(own, key) ?? Reflect.get(handle, key);
        return typeof value === "function" ? value.bind(handle) : value;
      },
    });
  }

  /** Puts a spare of `sizeBytes` in the place of a file, and copies that into it. Undefined when there is no such spare. */
  private async move(name: Name, from: Handle, sizeBytes: number): Promise<Handle | undefined> {
    const old = await from.stat();
    if (old.links !== 1 || !(await this.spares.takeFile(name, sizeBytes, "replace"))) return undefined;
    // Closed also after a failure: it has lost its name, so nothing more may be written to it.
    await using source = from;
    const to = await this.volume.openWrite(name);
    try {
      const bytes = Buffer.allocUnsafe(Math.min(COPIED_BYTES, old.sizeBytes));
      for (let at = 0; at < old.sizeBytes; at += bytes.length)
        await to.write(bytes.subarray(0, await source.read(bytes, at)), at);
      await this.volume.syncDirectory({ at: dirname(name.at) });
      return to;
    } catch (error) {
      await to[Symbol.asyncDispose]();
      throw error;
    }
  }
}

const trim = async (handle: Handle): Promise<void> => await handle.truncate((await handle.stat()).sizeBytes);
