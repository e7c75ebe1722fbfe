import type { FileCalls } from "./calls.js";
import { pastLateOwners } from "./late-owners.js";
import { askForFile, askServer } from "./native.js";
import { fill, pool } from "./pool.js";
import { untilFresh } from "./stale-names.js";

/** Splits a path of the form `/proc/self/fd/N/rest` into the open base directory and the rest. */
const BELOW_DESCRIPTOR = /^(\/proc\/self\/fd\/\d+)\/(.+)$/;

/**
 * Retries a call on ESTALE, which means that the client had cached an entry that another host has replaced or removed.
 * A rename, link or unlink may have taken effect although it reports an error; all callers allow for that.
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

/** Revalidates each component, since any may be stale. False if the open base directory itself is stale. */
async function refresh([open, ...parts]: readonly string[]): Promise<boolean> {
  for (const part of parts) await askForFile(part);
  // `askForFile` detects a removed base directory on FUSE, but not on NFS. So also call `askServer`, which does a
  // statx.
  return open === undefined || ((await askForFile(`${open}.`)) && (await askServer(`${open}.`)));
}

/** The open base directory of `path`, followed by each longer prefix of `path`. */
function wayTo(path: string): string[] {
  const [, descriptor, below] = BELOW_DESCRIPTOR.exec(path) ?? [];
  const parts = below?.split("/") ?? [];
  const names = parts.map((_, depth) => [descriptor, ...parts.slice(0, depth + 1)].join("/"));
  return descriptor ? [`${descriptor}/`, ...names] : [];
}

/** The calls for a network volume. They use Node's thread pool, so that many can wait for the server at once. */
export const networkFileCalls: FileCalls = {
  ...pool,
  // Unlike `pool.fill`, this writes a file without starting its write-back. That would be redundant, because every
  // staged file on a network volume is fsynced.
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
