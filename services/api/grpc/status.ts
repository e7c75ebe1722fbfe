import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { anyPack, durationFromMs } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";
import { LRUCache } from "lru-cache";
import {
  BadRequestSchema,
  ErrorInfoSchema,
  PreconditionFailureSchema,
  ResourceInfoSchema,
  RetryInfoSchema,
} from "#rpc/error_details_pb.js";
import { type Status, StatusSchema } from "#rpc/status_pb.js";
import { CallerLimitError, InternalError, SafeOperationError } from "../../errors/index.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { volumeError } from "../../storage/protocol/client-error.js";
import { type Shortening, shortenings, TRAILER_BYTES_MAX, WHOLE } from "./shortening.js";

const DOMAIN = "safefile";

/** Maps anything that a handler threw to a client error. */
export function toSafeOperationError(error: unknown): SafeOperationError {
  if (error instanceof SafeOperationError) return error;
  return volumeError(error) ?? new InternalError(error);
}

/**
 * The keys of error metadata whose values are never shortened when an error is too large for the gRPC trailers. Client
 * programs need their exact values.
 */
const KEPT: ReadonlySet<string> = new Set(["outcome", "stage", "operation_id", "request_id", "trace_id"]);

/** Builds the google.rpc.Status of an error: always an ErrorInfo, then the details that apply (AIP-193). */
export function toStatus(
  error: SafeOperationError,
  known: ReadonlyMap<string, string> = new Map(),
  { text, value }: Shortening = WHOLE,
): Status {
  const { facts } = error;
  const metadata: Record<string, string> = {};
  for (const [key, each] of metadataOf(error, known)) metadata[key] = KEPT.has(key) ? each : value(each);
  const details = [pack(ErrorInfoSchema, { reason: error.reason, domain: DOMAIN, metadata })];
  if (facts.fields) {
    const fieldViolations = facts.fields.map(({ field, description }) => ({
      field: text(field),
      description: text(description),
      reason: error.reason,
    }));
    details.push(pack(BadRequestSchema, { fieldViolations }));
  }
  if (facts.conditions) {
    const violations = facts.conditions.map(({ type, subject, description }) => ({
      type,
      subject: text(subject),
      description: text(description),
    }));
    details.push(pack(PreconditionFailureSchema, { violations }));
  }
  if (facts.retryAfterMs !== undefined)
    details.push(pack(RetryInfoSchema, { retryDelay: durationFromMs(facts.retryAfterMs) }));
  if (facts.resource)
    details.push(
      pack(ResourceInfoSchema, { resourceType: facts.resource.type, resourceName: text(facts.resource.name) }),
    );
  return create(StatusSchema, { code: grpc.status[error.status], message: text(error.message), details });
}

/**
 * Builds the status of a job that did not finish all its work. It has no `outcome`, because each path of a job commits
 * or fails separately.
 */
export function toIncompleteStatus(message: string, metadata: Record<string, string>): Status {
  const details = [pack(ErrorInfoSchema, { reason: "JOB_INCOMPLETE", domain: DOMAIN, metadata })];
  return create(StatusSchema, { code: grpc.status.FAILED_PRECONDITION, message, details });
}

function metadataOf(error: SafeOperationError, known: ReadonlyMap<string, string>): Map<string, string> {
  const metadata = new Map([...known, ...Object.entries(error.metadata)]).set("outcome", error.outcome);
  return error.stage ? metadata.set("stage", error.stage) : metadata;
}

/** The status that grpc-js sends for a failed call. `known` is metadata of the call. */
export function toServiceError(
  error: SafeOperationError,
  known: ReadonlyMap<string, string>,
): Pick<grpc.StatusObject, "code" | "details" | "metadata"> {
  const { message, details } = refusalTrailersOf(error, known) ?? trailersOf(error, known);
  const metadata = new grpc.Metadata();
  metadata.set("grpc-status-details-bin", details);
  return { code: grpc.status[error.status], details: message, metadata };
}

type Trailers = ReturnType<typeof trailersOf>;

/**
 * The capacity of the cache of encoded rate limit errors. Each combination of a limit and a retry delay takes one
 * entry.
 */
const REFUSALS_MAX = 1_000;
const NO_TRACE_ID = "-".repeat(32);
const refusals = new LRUCache<string, Trailers>(entriesAtMost(REFUSALS_MAX));

/**
 * Returns the encoded trailers of a rate limit error from a cache; undefined for other errors. In a flood of calls,
 * encoding would be a quarter of the cost of each refusal. These errors differ only in their trace ids, so the cached
 * bytes have a placeholder, which is overwritten with the real id.
 */
function refusalTrailersOf(error: SafeOperationError, known: ReadonlyMap<string, string>): Trailers | undefined {
  const traceId = known.get("trace_id");
  if (!(error instanceof CallerLimitError) || error.stage || known.size > 1) return undefined;
  if (traceId?.length !== NO_TRACE_ID.length) return undefined;
  // The message contains all details of the error, so it can be the cache key.
  const blank = refusals.get(error.message) ?? trailersOf(error, new Map([["trace_id", NO_TRACE_ID]]));
  refusals.set(error.message, blank);
  const details = Buffer.from(blank.details);
  details.write(traceId, details.indexOf(NO_TRACE_ID));
  return { message: blank.message, details };
}

/** Encodes an error's message and details, shortened just enough to fit the trailer size that all clients accept. */
function trailersOf(error: SafeOperationError, known: ReadonlyMap<string, string>) {
  let trailers = { message: "", details: Buffer.alloc(0) };
  for (const shortening of shortenings(metadataOf(error, known).values())) {
    const status = toStatus(error, known, shortening);
    trailers = { message: status.message, details: Buffer.from(toBinary(StatusSchema, status)) };
    // grpc-js sends the message percent-encoded, and the details in base64.
    const sizeBytes = encodeURI(status.message).length + 4 * Math.ceil(trailers.details.length / 3);
    if (sizeBytes <= TRAILER_BYTES_MAX) break;
  }
  return trailers;
}

const pack = <Desc extends DescMessage>(schema: Desc, init: MessageInitShape<Desc>) =>
  anyPack(schema, create(schema, init));
