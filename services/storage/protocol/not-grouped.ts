/**
 * A change was dropped from its group commit, and is retried alone as a new operation. Clients never see this error.
 */
export class NotGroupedError extends Error {
  constructor() {
    super("the change has left its group");
    this.name = "NotGroupedError";
  }
}
