import { LockFencedError } from "../../errors/index.js";

/**
 * Publishing a new file failed because the path has a file: one that a stale cache of the network volume had hidden, or
 * a log that another program has just created. Nothing was changed, and the operation can be retried.
 */
export class HiddenFileError extends LockFencedError {}
