/**
 * On a local disk, an open file outlives its name. On a network volume it does not: once another host has replaced or
 * removed the file, the server drops it, and each call on it fails with ESTALE, or on GlusterFS also with ENOENT.
 * Replicas replace their checkpoints and remove each other's journals and packs all the time.
 *
 * This module handles that for all callers. A reader of the store gets the file that has the name now, or ENOENT if
 * none has.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { FilePath } from "../../model/paths/path.js";
import { codeOf, type Handle, type LiveName, type Name, unless, type Volume } from "../volume.js";

/**
 * The pauses before each retry. Together they exceed the three seconds for which GlusterFS and the kernel cache a name.
 * A failed call refreshes the cache, but the file may be replaced again during the next pause, so each pause is
 * followed by several immediate retries. The last two pauses each exceed the one second of a single cache: a GlusterFS
 * client can keep a replaced file under its name for as long as it is asked more often than that.
 */
const PAUSES_MS = [0, 5, 10, 20, ...Array<number>(8).fill(40), 80, 160, 1_300, 1_300].flatMap((ms) => [ms, 0, 0, 0]);

/** The read-only calls of `Volume` that consist of several system calls, and must be retried as a whole. */
const READ_ONLY_CALLS = ["examine", "extended", "rights", "locate", "find", "peek", "listLive", "dryRun"] as const;

/** Errors whose retries are exhausted. Retry loops nest, and the outer ones must not retry these again. */
const givenUp = new WeakSet<Error>();
const refusedOpens = new WeakSet<Error>();

export const isLive = (name: Name): name is LiveName => "path" in name;

export const isStale = (error: unknown): boolean => codeOf(error) === "ESTALE";

/** Maps ENOENT to ESTALE. For calls on an open descriptor, where ENOENT means that the server dropped the file. */
export const staleIfDropped = (cause: unknown): unknown =>
  codeOf(cause) === "ENOENT" ? failure("ESTALE", "an open file has lost its name", cause) : cause;

/**
 * Makes `untilFresh` retry an EACCES. For calls on an open descriptor of GlusterFS, which sends the open to the server
 * only with the first of them. The server may then refuse what the kernel has allowed, as in the race of
 * late-owners.ts, and the descriptor stays useless. The error keeps its code, because some callers take ESTALE to mean
 * that the file is gone.
 */
export function retriedIfRefused(error: unknown): unknown {
  if (codeOf(error) === "EACCES") refusedOpens.add(error as Error);
  return error;
}

const failure = (code: string, what: string, cause: unknown): Error =>
  Object.assign(new Error(`${code}: ${what}`, { cause }), { code });

/**
 * Retries `call` on ESTALE, and throws that error if the mount stays stale. `refresh` runs before each retry. It
 * returns false if retrying here is useless, because an outer caller must reopen the directory.
 */
export async function untilFresh<T>(call: () => Promise<T>, refresh?: () => Promise<boolean>): Promise<T> {
  for (let repeats = 0; ; repeats++)
    try {
      return await call();
    } catch (error) {
      const needsNewOpen = isStale(error) || refusedOpens.has(error as Error);
      if (!needsNewOpen || givenUp.has(error as Error)) throw error;
      if (refresh && !(await refresh())) throw error;
      const pauseMs = PAUSES_MS[repeats];
      if (pauseMs === undefined) {
        givenUp.add(error as Error);
        throw error;
      }
      if (pauseMs > 0) await sleep(pauseMs);
    }
}

/**
 * All bytes of one version of a file below `.safefile/`; undefined when there is none, or one of more than `bytesMax`.
 * Use this for every file that is replaced by a rename.
 */
export function readWhole(volume: Volume, name: Name, bytesMax = Infinity): Promise<Buffer | undefined> {
  const read = async (): Promise<Buffer | undefined> => {
    await using handle = await volume.openRead(name);
    const { sizeBytes } = await handle.stat();
    if (sizeBytes > bytesMax) return undefined;
    const bytes = Buffer.alloc(sizeBytes);
    return bytes.subarray(0, await handle.read(bytes, 0));
  };
  return unless(["ENOENT"], untilFresh(read));
}

/**
 * Wraps a network volume so that calls on open files fail in a uniform way. ENOENT means that a file of the store was
 * removed. ESTALE means that a file of the store was replaced, or that a user's file is gone. Read-only calls that open
 * the file themselves are retried after ESTALE.
 */
export function withoutStaleNames<Real extends Volume>(real: Real): Real {
  const wrapped: Real = Object.create(real);
  const guarded: Partial<Volume> = {
    openRead: async (name) => guard(real, name, await real.openRead(name)),
    openFollowed: async (name) => guard(real, name, await untilFresh(() => real.openFollowed(name))),
    // Run with `wrapped` as `this`, so that `readPiece` opens its file through the wrappers above.
    readPiece: (...values) => untilFresh(() => real.readPiece.apply(wrapped, values)),
  };
  // Revalidate the path before each retry. Otherwise an NFS client would keep resolving it through a removed directory.
  const refresh = async (path: FilePath | Name): Promise<boolean> => {
    if (typeof path === "string") await real.refresh(path);
    return true;
  };
  const readOnlyCalls = READ_ONLY_CALLS.map((call) => [
    call,
    (path: FilePath | Name, ...rest: unknown[]) =>
      untilFresh(
        () => Reflect.apply(real[call], real, [path, ...rest]),
        () => refresh(path),
      ),
  ]);
  return Object.assign(wrapped, guarded, Object.fromEntries(readOnlyCalls));
}

function guard(volume: Volume, name: Name, real: Handle): Handle {
  const explain = async (cause: unknown): Promise<never> => {
    const error = staleIfDropped(cause);
    if (!isStale(error) || isLive(name) || (await volume.isThere(name))) throw error;
    throw failure("ENOENT", `${name.at} was removed while it was open`, cause);
  };
  const guarded: Partial<Handle> = {
    read: (into, position) => real.read(into, position).catch(explain),
    stat: () => real.stat().catch(explain),
    inspect: (sizeBytes) => real.inspect(sizeBytes).catch(explain),
    [Symbol.asyncDispose]: () => real[Symbol.asyncDispose](),
  };
  return Object.assign(Object.create(real) as Handle, guarded);
}
