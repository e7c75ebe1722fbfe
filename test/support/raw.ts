import {
  create,
  type DescMessage,
  type DescMethod,
  fromBinary,
  type Message,
  type MessageInitShape,
  toBinary,
} from "@bufbuild/protobuf";
import { anyUnpack, durationMs } from "@bufbuild/protobuf/wkt";
import * as grpc from "@grpc/grpc-js";
import { BadRequestSchema, ErrorInfoSchema, ResourceInfoSchema, RetryInfoSchema } from "#rpc/error_details_pb.js";
import { StatusSchema } from "#rpc/status_pb.js";

/** The bytes of one call, which may be bytes that no client library would send. */
export interface Call {
  readonly method: DescMethod;
  readonly frames: readonly Uint8Array[];
}

/** The end of a call. */
export interface Answer<T = Message> {
  /** The name of the gRPC status, such as "OK". */
  readonly code: string;
  readonly message: string;
  /** The messages that came before the end, in order. */
  readonly messages: readonly T[];
  /** The content of the ErrorInfo, if there is one. */
  readonly info: { reason: string; domain: string; metadata: Readonly<Record<string, string>> } | undefined;
  /** The fields that the BadRequest names, if there is one. */
  readonly fields: readonly string[] | undefined;
  readonly resource: { readonly type: string; readonly name: string } | undefined;
  /** The delay in the RetryInfo, if there is one. */
  readonly retryAfterMs: number | undefined;
}

/** A call with well-formed messages, whose values may still be bad. */
export function ask<M extends DescMethod>(method: M, ...requests: MessageInitShape<M["input"]>[]): Call {
  const frames = requests.map((request) => toBinary(method.input as DescMessage, create(method.input, request)));
  return { method, frames };
}

const DEADLINE_MS = 30_000;
const MESSAGE_BYTES_MAX = 16 * 1024 * 1024;

interface SendOptions<T> {
  readonly end?: boolean;
  readonly deadlineMs?: number;
  /** Ends a watch at the first message for which this holds. The answer is then OK. */
  readonly isLast?: ((message: T) => boolean) | undefined;
}

/** Calls the service without any convenience: bytes in, status and details out. */
export class RawClient {
  readonly #client: grpc.Client;
  readonly #metadata = new grpc.Metadata();

  constructor(address: string, token?: string) {
    if (token !== undefined) this.#metadata.set("authorization", `Bearer ${token}`);
    const options = { "grpc.max_receive_message_length": MESSAGE_BYTES_MAX, "grpc.enable_retries": 0 };
    this.#client = new grpc.Client(address, grpc.credentials.createInsecure(), options);
  }

  close(): void {
    this.#client.close();
  }

  /** Without `end`, the stream stays open and the server waits for more messages. */
  send({ method, frames }: Call, options: SendOptions<Message> = {}): Promise<Answer> {
    const name = `/${method.parent.typeName}/${method.name}`;
    const decode = (bytes: Buffer) => fromBinary(method.output, bytes);
    return this.exchange(name, frames, decode, options);
  }

  /** Sends the messages and collects the answers. On the wire, all kinds of RPC look the same. */
  exchange<T>(
    name: string,
    frames: readonly Uint8Array[],
    decode: (bytes: Buffer) => T,
    { end = true, deadlineMs = DEADLINE_MS, isLast }: SendOptions<T> = {},
  ): Promise<Answer<T>> {
    return new Promise((resolve) => {
      const serialize = (bytes: Uint8Array) => Buffer.from(bytes);
      const options = { deadline: Date.now() + deadlineMs };
      const call = this.#client.makeBidiStreamRequest(name, serialize, decode, this.#metadata, options);
      const messages: T[] = [];
      call.on("data", (message: T) => {
        messages.push(message);
        if (!isLast?.(message)) return;
        resolve(answerOf({ code: grpc.status.OK, details: "", metadata: new grpc.Metadata() }, [...messages]));
        call.cancel();
      });
      call.on("error", () => undefined); // "status" reports errors too.
      call.on("status", (status: grpc.StatusObject) => resolve(answerOf(status, messages)));
      for (const frame of frames) call.write(frame);
      if (end) call.end();
    });
  }
}

export function answerOf<T>(status: grpc.StatusObject, messages: readonly T[]): Answer<T> {
  const [bytes] = status.metadata.get("grpc-status-details-bin");
  const details = bytes instanceof Buffer ? fromBinary(StatusSchema, bytes).details : [];
  const [info] = details.map((any) => anyUnpack(any, ErrorInfoSchema)).filter((each) => each !== undefined);
  const [bad] = details.map((any) => anyUnpack(any, BadRequestSchema)).filter((each) => each !== undefined);
  const [retry] = details.map((any) => anyUnpack(any, RetryInfoSchema)).filter((each) => each !== undefined);
  const [resource] = details.map((any) => anyUnpack(any, ResourceInfoSchema)).filter((each) => each !== undefined);
  return {
    code: grpc.status[status.code],
    message: status.details,
    messages,
    info: info && { reason: info.reason, domain: info.domain, metadata: info.metadata },
    fields: bad?.fieldViolations.map(({ field }) => field),
    retryAfterMs: retry?.retryDelay && durationMs(retry.retryDelay),
    resource: resource && { type: resource.resourceType, name: resource.resourceName },
  };
}
