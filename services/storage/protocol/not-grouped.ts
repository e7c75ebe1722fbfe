/** A change was not made in its group. It begins again, alone and as a new operation; no caller sees this. */
export class NotGroupedError extends Error {
  constructor() {
    super("the change has left its group");
    this.name = "NotGroupedError";
  }
}
