import type { OperationId } from "../../../services/model/operation.js";
import type { Operation } from "../../../services/model/operation-request.js";
import { mayUseReserve } from "../../../services/volume/reserve/reserve-use.js";
import { submitTo } from "../../../services/write/pipeline/submit.js";

/** A `submit` whose attempts fail with the error that `errorAt` returns for their number. All space can be freed. */
export function failingSubmit(errorAt: (attempt: number) => unknown) {
  const operations: Operation[] = [];
  /** The attempts, and what was done between them. */
  const events: string[] = [];
  const run = async (operation: Operation, _change?: unknown, isForced = false) => {
    const error = errorAt(operations.push(operation));
    events.push(mayUseReserve() ? "from reserve" : isForced ? "forced" : "attempt");
    if (error) throw error;
    const receipt = { operation: operation.id, requestId: operation.requestId, record: undefined, replayed: false };
    return { receipt, timings: [] };
  };
  const unused = {} as never;
  const submit = submitTo({
    volume: {},
    pipeline: { run },
    large: { run, published: unused },
    incarnation: { nextOperation: () => `01ARZ3NDEKTSV4RRFFQ69G5FA1.${operations.length + 1}` as OperationId },
    reserve: { isShort: true, admission: () => undefined, doubt: () => undefined },
    reclaimer: {
      removals: 0,
      expect: async () => void events.push("room"),
      reclaim: async () => events.push("reclaim") > 0,
    },
    compact: async () => void events.push("compact"),
    resolver: unused,
    clientLocks: {
      dependents: { begin() {}, end() {} } as never,
      assertLasts: async () => undefined,
      unreleased: unused,
    },
    contents: undefined,
  });
  return { submit, operations, events };
}
