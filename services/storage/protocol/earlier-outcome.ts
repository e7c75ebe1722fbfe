import type { OperationRecord } from "../../model/record.js";

/**
 * Thrown to end the retry of a request that has already committed. The response is built from `record`, which makes
 * requests idempotent (I5).
 */
export class EarlierOutcome extends Error {
  constructor(readonly record: OperationRecord) {
    super(`the request was carried out as ${record.operation}`);
    this.name = "EarlierOutcome";
  }
}
