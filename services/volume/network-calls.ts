import type { FileCalls } from "./calls.js";
import { pastLateOwners } from "./late-owners.js";
import { askForFile, askServer } from "./native.js";
import { fill, pool } from "./pool.js";
import { untilFresh } from "./stale-names.js";

/** A descriptor that the service holds open, and the name below it. */
const BELOW_DESCRIPTOR = /^(\/proc\/self\/fd\/\d+)\/(.+)$/;

/**
 * Repeats a call that fails with ESTALE: the client of a network file system still knew a file or directory that another
 * host has replaced or removed. A change of a name may have been made although its reply says otherwise; all callers
 * expect that.
 */
export const retryOnEstale =
  <Rest extends unknown[], Result>(call: (path: string, ...rest: Rest) => Promise<Result>) =>
  (path: string, ...rest: Rest): Promise<Result> => {
    const ways = () => [path, ...rest].filter((each) => typeof each === "string").map(wayTo);
    const refreshAll = async () => !(await Promise.all(ways().map(refresh))).includes(false);
    return pastLateOwners(
      () => ways().flat(),
      () => untilFresh(() => call(path, ...rest), refreshAll),
    );
  };

/** The client looks each part up again: the stale one may be a directory on the way. False if it is the open one. */
async function refresh([open, ...parts]: readonly string[]): Promise<boolean> {
  for (const part of parts) await askForFile(part);
  // On NFS, only the second question shows that the directory is gone.
  return open === undefined || ((await askForFile(`${open}.`)) && (await askServer(`${open}.`)));
}

/** The open directory at which `path` begins, and each name from there on. */
function wayTo(path: string): string[] {
  const [, descriptor, below] = BELOW_DESCRIPTOR.exec(path) ?? [];
  const parts = below?.split("/") ?? [];
  const names = parts.map((_, depth) => [descriptor, ...parts.slice(0, depth + 1)].join("/"));
  return descriptor ? [`${descriptor}/`, ...names] : [];
}

/** The calls of a network volume. One to another host may take long, and in the pool many can wait at once. */
export const networkFileCalls: FileCalls = {
  ...pool,
  // It begins no write-back, because every staged file is flushed here.
  fill,
  open: retryOnEstale(pool.open),
  lstat: retryOnEstale(pool.lstat),
  readdir: retryOnEstale(pool.readdir),
  chmod: retryOnEstale(pool.chmod),
  utimes: retryOnEstale(pool.utimes),
  rename: retryOnEstale(pool.rename),
  link: retryOnEstale(pool.link),
  unlink: retryOnEstale(pool.unlink),
  mkdir: retryOnEstale(pool.mkdir),
  rmdir: retryOnEstale(pool.rmdir),
};
