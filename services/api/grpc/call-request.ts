/** Decodes the one request of a call: once, as late as possible, and in slices if it has many fields. */
import type { DescMethod } from "@bufbuild/protobuf";
import type { AuditedCall } from "./audited-call.js";
import { readBeginning, readInSlices, readRequest, UndecodableRequest, Undecoded } from "./definition.js";
import type { Ended } from "./ended.js";
import { streamsRequests } from "./method-kind.js";
import type { Wire } from "./wire.js";

/** So many fields are decoded in one step for the limits of a caller, or for the audit trail of a refusal. */
const EARLY_FIELDS_MAX = 5_000;

interface Call {
  readonly method: DescMethod;
  readonly wire: Wire;
  readonly audit: AuditedCall | undefined;
  readonly ended: Ended;
}

/** Notes the request for the audit trail. Undefined for a stream, and for what cannot be decoded. */
function decodeUpTo({ method, wire, audit }: Call, fieldsMax?: number): object | undefined {
  if (streamsRequests(method)) return undefined;
  if (wire.request instanceof Undecoded) wire.request = readRequest(method.input, wire.request.bytes, fieldsMax);
  if (wire.request instanceof UndecodableRequest) return undefined;
  // For the rate of bytes, all of it counts as content.
  if (wire.request instanceof Undecoded) return { data: wire.request.bytes };
  audit?.note(wire.request);
  return wire.request;
}

/** For a call that is not admitted yet, or never. */
export const decodeEarly = (call: Call): object | undefined => decodeUpTo(call, EARLY_FIELDS_MAX);

/** For a call that has failed. Of a request with many fields, the first ones have as many paths as an entry takes. */
export function noteFailed(call: Call): void {
  const { method, wire, audit } = call;
  decodeEarly(call);
  if (!audit || !(wire.request instanceof Undecoded)) return;
  const beginning = readBeginning(method.input, wire.request, EARLY_FIELDS_MAX);
  if (!(beginning instanceof UndecodableRequest)) audit.note(beginning);
}

/** Returns a promise only for a request of many fields. That rejects when the call ends meanwhile. */
export function decode(call: Call): Promise<void> | undefined {
  const { method, wire, ended } = call;
  decodeUpTo(call);
  if (!(wire.request instanceof Undecoded)) return undefined;
  return readInSlices(method.input, wire.request).then((request) => {
    if (ended.reason !== undefined) throw ended.reason;
    if (request instanceof UndecodableRequest) noteFailed(call);
    wire.request = request;
    decodeUpTo(call);
  });
}
