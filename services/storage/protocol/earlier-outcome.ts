import type { OperationRecord } from "../../model/record.js";

/** Ends a repeated request: `record` is the operation that carried it out before, and gives the answer (I5). */
export class EarlierOutcome extends Error {
  constructor(readonly record: OperationRecord) {
    super(`the request was carried out as ${record.operation}`);
    this.name = "EarlierOutcome";
  }
}
