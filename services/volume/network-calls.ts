import type { FileCalls } from "./calls.js";
import { pastLateOwners } from "./late-owners.js";
import { askForFile, askServer } from "./native.js";
import { fill, pool } from "./pool.js";
import { untilFresh } from "./stale-names.js";

/** A descriptor that the service holds open, and the name below it. */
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
  // Check the base directory in both ways: on NFS, `askForFile` does not notice that a directory was removed.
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
  // This `fill` starts no write-back, because each staged file is fsynced on a network volume.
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
