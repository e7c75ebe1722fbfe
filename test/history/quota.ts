/**
 * A quota that needs no root: it counts the real blocks and inodes of a directory before each call that needs space.
 */
import { existsSync, fstatSync, lstatSync, readdirSync } from "node:fs";
import path from "node:path";
import type { PosixHandle } from "../../services/volume/handle.js";
import type { Handle, Name, Space } from "../../services/volume/volume.js";
import { ioError, type Tamper } from "../support/core.js";

const BLOCK_BYTES = 4096;
/** How Node reports EDQUOT. */
const EDQUOT = "Unknown system error -122";

const heldBy = ({ at }: Name): number => 512 * (lstatSync(at, { throwIfNoEntry: false })?.blocks ?? 0);

export class Quota {
  /** Whether another program takes all that is freed, before any call of the service can. */
  isContested = false;
  private limits = { bytes: Number.POSITIVE_INFINITY, inodes: Number.POSITIVE_INFINITY };

  constructor(
    private readonly root: string,
    private readonly sizeBytes: number,
  ) {}

  get used(): { bytes: number; inodes: number } {
    const found = new Map<number, number>();
    const walk = (directory: string): void => {
      for (const name of readdirSync(directory)) {
        const at = path.join(directory, name);
        const stats = lstatSync(at, { throwIfNoEntry: false });
        if (stats) found.set(stats.ino, stats.isDirectory() ? BLOCK_BYTES : 512 * stats.blocks);
        try {
          if (stats?.isDirectory()) walk(at);
        } catch (error) {
          // Calls of the service run on other threads meanwhile.
          if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
        }
      }
    };
    walk(this.root);
    return { bytes: [...found.values()].reduce((sum, each) => sum + each, 0), inodes: found.size };
  }

  /** Leaves nothing free of bytes, inodes or both. */
  fill(...what: ("bytes" | "inodes")[]): void {
    const { used } = this;
    for (const each of what) this.limits[each] = used[each];
  }

  lift(): void {
    this.limits = { bytes: Number.POSITIVE_INFINITY, inodes: Number.POSITIVE_INFINITY };
  }

  private take(bytes: number, inodes = 0): void {
    if ((bytes <= 0 && inodes === 0) || Math.min(this.limits.bytes, this.limits.inodes) === Infinity) return;
    if (this.isContested) throw ioError(EDQUOT);
    const { used } = this;
    const isOver =
      (bytes > 0 && used.bytes + bytes > this.limits.bytes) || (inodes > 0 && used.inodes >= this.limits.inodes);
    if (isOver) throw ioError(EDQUOT);
  }

  private takeName({ at }: Name, bytes = 0): void {
    // The real call reports a name that is taken, or a missing directory.
    if (!existsSync(at) && existsSync(path.dirname(at))) this.take(bytes, 1);
  }

  private limited(handle: Handle): Handle {
    const { write, writeAll, fill } = handle;
    const upTo = (endBytes: number): void => this.take(endBytes - 512 * fstatSync((handle as PosixHandle).fd).blocks);
    handle.write = async (bytes, position) => {
      upTo(position + bytes.length);
      await write.call(handle, bytes, position);
    };
    handle.writeAll = async (buffers, position) => {
      upTo(buffers.reduce((sum, { length }) => sum + length, position));
      await writeAll.call(handle, buffers, position);
    };
    handle.fill = async (bytes, attributes) => {
      upTo(bytes.length);
      return await fill.call(handle, bytes, attributes);
    };
    return handle;
  }

  private space(real: Space): Space {
    const growing = (call: "allocate" | "occupy") => async (name: Name, sizeBytes: number) => {
      this.takeName(name);
      this.take(sizeBytes - heldBy(name));
      await real[call](name, sizeBytes);
    };
    return {
      capacity: async () => {
        const leftBytes = Number.isFinite(this.limits.bytes) ? this.limits.bytes - this.used.bytes : this.sizeBytes;
        const freeBytes = this.isContested ? 0 : leftBytes;
        return { sizeBytes: this.sizeBytes, freeBytes: Math.max(0, freeBytes), inodes: 4096, inodesFree: 1024 };
      },
      heldBytes: (name) => real.heldBytes(name),
      renameNew: (source, target) => real.renameNew(source, target),
      allocate: growing("allocate"),
      occupy: growing("occupy"),
    };
  }

  readonly tamper: Tamper = {
    space: (real) => this.space(real.space?.() as Space),
    create: async (real, name, mode) => {
      this.takeName(name);
      return this.limited(await real.create(name, mode));
    },
    openWrite: async (real, name) => this.limited(await real.openWrite(name)),
    createWith: async (real, name, content, sync) => {
      this.takeName(name, content.length);
      await real.createWith(name, content, sync);
    },
    makeDirectory: async (real, name, mode) => {
      this.takeName(name, BLOCK_BYTES);
      await real.makeDirectory(name, mode);
    },
    copyDurably: async (real, source, target) => {
      this.takeName(target, heldBy(source));
      await real.copyDurably(source, target);
    },
  };
}
