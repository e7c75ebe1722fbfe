import type { SafeOperationError } from "../../errors/index.js";
import { figures } from "../../monitoring/telemetry/figures.js";
import { isRefusal } from "../../monitoring/telemetry/reason.js";
import { peerOf } from "./connection.js";
import type { OpenCall } from "./open-call.js";

/** Counts a refused call for its caller in the report. A caller without an identity is known by its address. */
export function countRefusal({ caller, wire }: Pick<OpenCall, "caller" | "wire">, failure: SafeOperationError): void {
  if (!isRefusal(failure)) return;
  const { host } = peerOf(wire);
  figures.callers.refuse(caller.identity || (host && `address ${host}`), failure.reason);
}
