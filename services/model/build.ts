/**
 * Threads and parser processes start on demand, from the files on disk. If those were replaced meanwhile, as by
 * `npm install --global`, a worker would misread the jobs of the running replica. So each worker compares its build
 * with that of its parent, and refuses all work if they differ.
 */
import { getEnvironmentData, isMainThread, setEnvironmentData } from "node:worker_threads";
import { VERSION } from "./version.js";

/** The bundler puts a digest of the bundle in the place of the capitals. */
export const BUILD = `${VERSION}+DIGEST_OF_BUNDLE`;
/** The exit code of a parser process of another build. */
export const EXIT_OTHER_BUILD = 78;
/** `InternalError` shows this text to the caller. It knows it by its beginning, since an error of a thread has no class. */
export const OTHER_BUILD =
  "The program files of this replica were replaced by another version while it runs. Restart the replica.";

const KEY = "safefile build";

/** Names this build to the threads that start from here on. */
export const announceBuild = (): void => setEnvironmentData(KEY, BUILD);

/** Throws in a thread that another build has started. */
export function assertOwnBuild(): void {
  if (!isMainThread && getEnvironmentData(KEY) !== BUILD) throw new Error(OTHER_BUILD);
}
