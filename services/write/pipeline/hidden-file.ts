import { LockFencedError } from "../../errors/index.js";

/**
 * A cache of the network volume had hidden the file that a new one met at its path. Nothing was changed, and the
 * operation can begin again.
 */
export class HiddenFileError extends LockFencedError {}
