import { constants } from "node:fs";
import type { FileCalls } from "./calls.js";
import { type OnDurabilityError, PosixHandle, release } from "./handle.js";
import { pastLease } from "./kernel-lease.js";
import { callInPool, libc, OPEN_HELD, OPEN_PLAIN } from "./native.js";
import type { Caches } from "./network/caches.js";
import { DirectHandle } from "./network/direct.js";
import { type HeldFile, type Name, type Stat, unless } from "./volume.js";

const readlinkat = libc.func("int64_t readlinkat(int at, const char *path, _Out_ uint8_t *target, size_t size)");
const PATH_MAX = 4096;

/** The entry is missing, unreadable, or no plain file. */
const NOT_HELD = ["ENOENT", "EACCES", "ELOOP", "ENXIO"];

/** A live entry of the real file system that is held by a descriptor (`Volume.hold`). */
export class PosixHeldFile implements HeldFile {
  constructor(
    private readonly calls: FileCalls,
    readonly fd: number,
    private readonly onDurabilityError: OnDurabilityError,
    /** Undefined on a local volume. */
    private readonly caches?: Caches,
  ) {}

  static async at(calls: FileCalls, { at }: Name, onError: OnDurabilityError, caches: Caches | undefined) {
    // A file server keeps only a file that is really open, and does not open it again once its name is gone. This
    // host's cache lacks what another host has just written.
    const open = (flags: number) => pastLease(() => calls.open(at, OPEN_PLAIN | flags));
    const direct = async () => (await unless(["EINVAL"], open(constants.O_DIRECT))) ?? (await open(0));
    const fd = await unless(NOT_HELD, caches ? direct() : calls.open(at, OPEN_HELD));
    return fd === undefined ? undefined : new PosixHeldFile(calls, fd, onError, caches);
  }

  stat(): Promise<Stat | undefined> {
    return this.caches ? this.caches.statOpen(this.fd) : this.calls.fstat(this.fd);
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    const { calls, fd, onDurabilityError } = this;
    if (this.caches) return await new DirectHandle(calls, fd, onDurabilityError).read(into, position);
    const opened = await pastLease(() => calls.open(`/proc/self/fd/${fd}`, constants.O_NONBLOCK));
    await using file = new PosixHandle(calls, opened, onDurabilityError, true);
    return await file.read(into, position);
  }

  async readLink(): Promise<Uint8Array> {
    const target = Buffer.alloc(PATH_MAX);
    return target.subarray(0, await callInPool(readlinkat, this.fd, "", target, PATH_MAX));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return release(this.calls, this.fd);
  }
}
