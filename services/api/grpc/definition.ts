/** Turns service descriptors of protobuf-es into definitions for grpc-js. No package does that (protobuf-es #252). */
import {
  create,
  type DescMessage,
  type DescMethod,
  type DescService,
  fromBinary,
  type Message,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import type * as grpc from "@grpc/grpc-js";
import { encoderOf } from "./chunk-frame.js";
import { Frames } from "./frames.js";
import { decodeInSlices, firstFields, hasMoreFields, STEP_FIELDS_MAX } from "./request-fields.js";

export type Request<M extends DescMethod> = MessageShape<M["input"]>;

/** The argument of protobuf-es's `create`: either a complete message, or a plain object with its fields. */
type Init = MessageInitShape<DescMessage>;

/** Stands for a request that cannot be decoded. If decoding threw, grpc-js would answer INTERNAL. */
export class UndecodableRequest {
  constructor(readonly cause: unknown) {}
}

/**
 * The raw bytes of a request. Decoding is deferred until the call has passed the rate limits, and is incremental for a
 * request with many fields.
 */
export class UndecodedRequest {
  constructor(readonly bytes: Uint8Array) {}
}

/** Decodes a request. Returns `UndecodedRequest` instead if it has more than `fieldsMax` fields. */
export function readRequest(schema: DescMessage, bytes: Uint8Array, fieldsMax = STEP_FIELDS_MAX): object {
  try {
    return hasMoreFields(schema, bytes, fieldsMax) ? new UndecodedRequest(bytes) : fromBinary(schema, bytes);
  } catch (error) {
    return new UndecodableRequest(error);
  }
}

/** Decodes only the first `fieldsMax` fields of a request. */
export function readBeginning(
  schema: DescMessage,
  { bytes }: UndecodedRequest,
  fieldsMax: number,
): Message | UndecodableRequest {
  try {
    return fromBinary(schema, firstFields(schema, bytes, fieldsMax));
  } catch (error) {
    return new UndecodableRequest(error);
  }
}

export const readInSlices = (schema: DescMessage, { bytes }: UndecodedRequest): Promise<Message | UndecodableRequest> =>
  decodeInSlices(schema, bytes).catch((error: unknown) => new UndecodableRequest(error));

/** Serializes one message, or several that are sent in one write. */
function serializerOf(schema: DescMessage): grpc.serialize<unknown> {
  const encode = encoderOf(schema);
  return (sent) => new Frames(Array.isArray(sent) ? sent.map(encode) : [encode(sent as object)]) as unknown as Buffer;
}

/** The definition of `service` for grpc-js. A request that is not part of a stream stays `UndecodedRequest`. */
export function definitionOf(service: DescService): grpc.ServiceDefinition {
  const definition: Record<string, grpc.MethodDefinition<unknown, unknown>> = {};
  for (const method of service.methods) {
    const requestStream = method.methodKind === "client_streaming" || method.methodKind === "bidi_streaming";
    definition[method.localName] = {
      path: `/${service.typeName}/${method.name}`,
      originalName: method.localName,
      requestStream,
      responseStream: method.methodKind === "server_streaming" || method.methodKind === "bidi_streaming",
      requestSerialize: (message) => Buffer.from(toBinary(method.input, create(method.input, message as Init))),
      requestDeserialize: (bytes) => (requestStream ? readRequest(method.input, bytes) : new UndecodedRequest(bytes)),
      responseSerialize: serializerOf(method.output),
      responseDeserialize: (bytes) => fromBinary(method.output, bytes),
    };
  }
  return definition;
}
