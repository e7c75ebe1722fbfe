import type { FileCalls } from "./calls.js";
import { askForFile } from "./native.js";
import { fill, pool } from "./pool.js";
import { isStale, untilFresh } from "./stale-names.js";

/** A descriptor that the service holds open, and the name below it. */
const BELOW_DESCRIPTOR = /^(\/proc\/self\/fd\/\d+)\/(.+)$/;

/**
 * Repeats a call that fails with ESTALE: the client of a network file system still knew a file or directory that another
 * host has replaced or removed. A change of a name may have been made although its reply says otherwise; all callers
 * expect that.
 */
export const again =
  <Rest extends unknown[], Result>(call: (path: string, ...rest: Rest) => Promise<Result>) =>
  (path: string, ...rest: Rest): Promise<Result> =>
    untilFresh(() =>
      call(path, ...rest).catch(async (error: unknown) => {
        if (isStale(error)) for (const each of [path, ...rest]) if (typeof each === "string") await forget(each);
        throw error;
      }),
    );

/** Has the client look up each part of `path` again: the stale one may be a directory on the way. */
async function forget(path: string): Promise<void> {
  const [, descriptor, below] = BELOW_DESCRIPTOR.exec(path) ?? [];
  const parts = below?.split("/") ?? [];
  for (const depth of parts.keys()) await askForFile([descriptor, ...parts.slice(0, depth + 1)].join("/"));
}

/** The calls of a network volume. One to another host may take long, and in the pool many can wait at once. */
export const steady: FileCalls = {
  ...pool,
  // It begins no write-back, because every staged file is flushed here.
  fill,
  open: again(pool.open),
  lstat: again(pool.lstat),
  readdir: again(pool.readdir),
  chmod: again(pool.chmod),
  utimes: again(pool.utimes),
  rename: again(pool.rename),
  link: again(pool.link),
  unlink: again(pool.unlink),
  mkdir: again(pool.mkdir),
  rmdir: again(pool.rmdir),
};
