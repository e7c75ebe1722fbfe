import type { Operation } from "../../model/operation-request.js";

declare const planned: unique symbol;

/** The result of the pipeline stage `validate`: an operation that has passed all checks that need no lock. */
export interface Plan {
  readonly operation: Operation;
  readonly [planned]: true;
}
