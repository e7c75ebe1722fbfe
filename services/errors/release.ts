import { ValidationError } from "./validation.js";

/**
 * A deploy makes a path a symlink to a numbered *release* directory. This error refuses to restore such a symlink from
 * a snapshot when its release has been deleted and is not in the snapshot. The restored link would dangle.
 */
export class ReleaseDeletedError extends ValidationError {
  constructor(details: { path: string; release: number }) {
    const cause = `${details.path} was a link to release ${details.release}, which is deleted.`;
    const advice = "Nothing was changed; the snapshot has only the link, so restore to a time.";
    super("PRECONDITION_FAILED", "FAILED_PRECONDITION", `${cause} ${advice}`, { metadata: details });
  }
}
