import { basename } from "node:path";
import { allOf } from "../../model/async/each.js";
import type { FileCalls } from "../calls.js";
import { askForFile, askServer } from "../native.js";
import { fill, pool } from "../pool.js";
import { HeldName } from "./held-name.js";
import { pastLateOwners } from "./late-owners.js";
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
    const paths = [path, ...rest].filter((each) => typeof each === "string");
    return pastLateOwners(
      () => paths.flatMap(wayTo),
      () => untilFreshAt(paths, () => call(path, ...rest)),
    );
  };

/** Retries `call` on ESTALE, each time after revalidating all `paths`. */
export const untilFreshAt = <Result>(paths: readonly string[], call: () => Promise<Result>): Promise<Result> =>
  untilFresh(call, async () => !(await allOf(paths.map(wayTo).map(refresh))).includes(false));

/** Revalidates each component, since any may be stale. False if the base directory is stale and cannot be reopened. */
async function refresh([open, ...parts]: readonly string[]): Promise<boolean> {
  for (const part of parts) await askForFile(part);
  // `askForFile` detects a removed base directory on FUSE, but not on NFS. So also call `askServer`, which does a
  // statx.
  if (open === undefined || ((await askForFile(`${open}.`)) && (await askServer(`${open}.`)))) return true;
  return await HeldName.reopen(Number(basename(open)));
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
