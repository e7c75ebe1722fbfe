import { constants } from "node:fs";
import type { FileCalls } from "./calls.js";
import { type OnDurabilityError, PosixHandle, release } from "./handle.js";
import { pastLease } from "./kernel-lease.js";
import { OPEN_HELD, OPEN_PLAIN } from "./native.js";
import type { Caches } from "./network/caches.js";
import { DirectHandle } from "./network/direct.js";
import { type Handle, type HeldFile, type Name, type Stat, unless } from "./volume.js";

/** The entry is missing, unreadable, or no plain file. */
const NOT_HELD = ["ENOENT", "EACCES", "ELOOP", "ENXIO"];

/** A live entry of the real file system that is held by a descriptor (`Volume.hold`). */
export class PosixHeldFile implements HeldFile {
  private readonly at: string;

  constructor(
    private readonly calls: FileCalls,
    private readonly fd: number,
    private readonly onDurabilityError: OnDurabilityError,
    /** Undefined on a local volume. */
    private readonly caches?: Caches,
  ) {
    this.at = `/proc/self/fd/${fd}`;
  }

  static async at(calls: FileCalls, { at }: Name, onError: OnDurabilityError, caches: Caches | undefined) {
    // A file server keeps only a file that is really open.
    const opening = caches ? pastLease(() => calls.open(at, OPEN_PLAIN)) : calls.open(at, OPEN_HELD);
    const fd = await unless(NOT_HELD, opening);
    return fd === undefined ? undefined : new PosixHeldFile(calls, fd, onError, caches);
  }

  stat(): Promise<Stat | undefined> {
    return this.caches ? this.caches.statOpen(this.fd) : this.calls.fstat(this.fd);
  }

  async open(): Promise<Handle> {
    const { calls, at, onDurabilityError } = this;
    const open = (flags: number) => pastLease(() => calls.open(at, constants.O_NONBLOCK | flags));
    // This host's cache lacks what another host has just written.
    const direct = this.caches && (await unless(["EINVAL"], open(constants.O_DIRECT)));
    if (direct !== undefined) return new DirectHandle(calls, direct, onDurabilityError);
    return new PosixHandle(calls, await open(constants.O_RDONLY), onDurabilityError, true);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return release(this.calls, this.fd);
  }
}
