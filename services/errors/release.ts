import { ValidationError } from "./validation.js";

/** A restore would point a deployed path to a release that it cannot bring back. */
export class ReleaseDeletedError extends ValidationError {
  constructor(details: { path: string; release: number }) {
    const cause = `${details.path} was a link to release ${details.release}, which is deleted.`;
    const advice = "Nothing was changed; the snapshot has only the link, so restore to a time.";
    super("PRECONDITION_FAILED", "FAILED_PRECONDITION", `${cause} ${advice}`, { metadata: details });
  }
}
