import type { Operation } from "../../model/operation-request.js";

declare const planned: unique symbol;

/** Result of `validate`: nothing that can be seen without a lease prevents the operation. */
export interface Plan {
  readonly operation: Operation;
  readonly [planned]: true;
}
