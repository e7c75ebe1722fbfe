import type { DescMethod } from "@bufbuild/protobuf";
import type { Caller } from "../../access/caller.js";
import { pause } from "../../model/waiting.js";
import type { RpcSpan } from "../../monitoring/telemetry/rpc.js";
import type { Admission } from "./admission.js";
import type { AuditedCall } from "./audited-call.js";
import type { CallHoldings } from "./call-quotas.js";
import type { Allowance } from "./caller-limits.js";
import type { Ended } from "./ended.js";
import { isWatch } from "./method-kind.js";
import type { Rights } from "./rights.js";
import type { UnaryCallback, Wire } from "./wire.js";

/** A call that has not been answered yet. The steps of `Calls.handle` fill in the fields that are not read-only. */
export interface OpenCall {
  readonly method: DescMethod;
  readonly wire: Wire;
  /** Takes the answer, unless the method streams its answers. */
  readonly callback: UnaryCallback | undefined;
  readonly span: RpcSpan;
  readonly audit: AuditedCall | undefined;
  readonly facts: Map<string, string>;
  readonly ended: Ended;
  /**
   * Set only for watches and request streams, and aborted to end them when the replica drains or the caller loses its
   * rights. A change that was already received in full is not affected.
   */
  readonly drained: AbortController | undefined;
  caller: Caller;
  allowance: Allowance | undefined;
  holdings: CallHoldings | undefined;
  rights: Rights;
  admission: Admission | undefined;
  /** The error to report once the caller's credentials or rights were revoked during the call. */
  withdrawal: unknown;
  isRepeatable?: true;
}

/** Delays the call by `waitMs`. Throws if it ends meanwhile: no change may start after an error was returned. */
export async function turnOf({ ended: { signal } }: OpenCall, waitMs: number): Promise<void> {
  await pause(waitMs, signal);
  signal.throwIfAborted();
}

/**
 * Why the replica ended the call, if it did. This reason is reported in place of the aborted handler's error. Once a
 * change has begun, the result is undefined, because only the handler's error says whether the change committed.
 */
export function endReasonOf(call: OpenCall): unknown {
  if (isWatch(call.method) && call.drained?.signal.aborted) return call.drained.signal.reason;
  return isChange(call) ? undefined : call.withdrawal;
}

/**
 * Whether the call has begun a change. At that moment, `Mutations` adds the operation id to `facts`, the call's error
 * metadata.
 */
export const isChange = ({ facts }: OpenCall): boolean => facts.has("operation_id");
