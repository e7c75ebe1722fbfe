/**
 * Decodes the request of a call that has a single request message. Decoding happens once, and as late as possible. A
 * request with many fields is decoded in slices, which yield to the event loop.
 */
import type { DescMethod } from "@bufbuild/protobuf";
import type { AuditedCall } from "./audited-call.js";
import { readBeginning, readInSlices, readRequest, UndecodableRequest, UndecodedRequest } from "./definition.js";
import type { Ended } from "./ended.js";
import { streamsRequests } from "./method-kind.js";
import type { Wire } from "./wire.js";

/**
 * The most fields that are decoded before a call has passed the rate limits. Early decoding is needed to count the
 * call's content bytes, and to audit a rejected call.
 */
const EARLY_FIELDS_MAX = 5_000;

interface Call {
  readonly method: DescMethod;
  readonly wire: Wire;
  readonly audit: AuditedCall | undefined;
  readonly ended: Ended;
}

/**
 * Decodes the request if it has at most `fieldsMax` fields, and notes it for the audit trail. Undefined for a stream or
 * a malformed request.
 */
function decodeUpTo({ method, wire, audit }: Call, fieldsMax?: number): object | undefined {
  if (streamsRequests(method)) return undefined;
  if (wire.request instanceof UndecodedRequest) wire.request = readRequest(method.input, wire.request.bytes, fieldsMax);
  if (wire.request instanceof UndecodableRequest) return undefined;
  // The request has too many fields to decode now. Return its raw bytes as `data`, so that the byte rate limit counts
  // the whole message as file content.
  if (wire.request instanceof UndecodedRequest) return { data: wire.request.bytes };
  audit?.note(wire.request);
  return wire.request;
}

/**
 * Decodes the request of a call that has not passed the rate limits yet, unless it has over `EARLY_FIELDS_MAX` fields.
 */
export const decodeEarly = (call: Call): object | undefined => decodeUpTo(call, EARLY_FIELDS_MAX);

/**
 * Passes a failed call's request to its audit entry. Of a large request, only the first fields are decoded. That is
 * enough, because the entry lists only the first few paths anyway.
 */
export function noteFailed(call: Call): void {
  const { method, wire, audit } = call;
  decodeEarly(call);
  if (!audit || !(wire.request instanceof UndecodedRequest)) return;
  const beginning = readBeginning(method.input, wire.request, EARLY_FIELDS_MAX);
  if (!(beginning instanceof UndecodableRequest)) audit.note(beginning);
}

/**
 * Decodes the whole request. A small request is decoded synchronously. For a request with many fields, it returns a
 * promise, which rejects if the call ends meanwhile.
 */
export function decode(call: Call): Promise<void> | undefined {
  const { method, wire, ended } = call;
  decodeUpTo(call);
  if (!(wire.request instanceof UndecodedRequest)) return undefined;
  return readInSlices(method.input, wire.request).then((request) => {
    if (ended.reason !== undefined) throw ended.reason;
    if (request instanceof UndecodableRequest) noteFailed(call);
    wire.request = request;
    decodeUpTo(call);
  });
}
