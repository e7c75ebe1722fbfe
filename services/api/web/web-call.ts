import { EventEmitter } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import type { DescMethod } from "@bufbuild/protobuf";
import { encoderOf } from "../grpc/chunk-frame.js";
import { UndecodableRequest, UndecodedRequest } from "../grpc/definition.js";
import { type EncodedMessage, HEAD_BYTES } from "../grpc/frames.js";
import type { Session, UnaryCallback, Wire, WireStatus } from "../grpc/wire.js";

export const GRPC_WEB = "application/grpc-web+proto";

/** The flag byte at the start of a gRPC-Web frame, for a message and for the trailers. */
const MESSAGE = 0;
const TRAILERS = 0x80;
/**
 * How long a connection stays open after `close`, so that the response in flight can be sent. HTTP/1.1 has at most one
 * response in flight.
 */
const CLOSING_MS = 100;

/**
 * The session object of each socket. It must stay the same object, because caches of certificates and callers use it as
 * their key.
 */
const sessions = new WeakMap<Socket, Session>();

function sessionOf(socket: Socket): Session {
  const session = sessions.get(socket) ?? {
    socket,
    encrypted: socket instanceof TLSSocket,
    close: () => void setTimeout(() => socket.destroy(), CLOSING_MS).unref(),
    get destroyed() {
      return socket.destroyed;
    },
  };
  sessions.set(socket, session);
  return session;
}

/** One call in gRPC-Web: gRPC's frames in the bodies of HTTP/1.1, with the trailers as the last frame. */
export class WebCall extends EventEmitter implements Wire {
  request: object;
  readonly metadata: Wire["metadata"];
  readonly session: Session;
  readonly isOfConsole = true;
  private readonly encode: (message: object) => EncodedMessage;

  constructor(
    method: DescMethod,
    body: Buffer,
    { headers, socket }: IncomingMessage,
    private readonly response: ServerResponse,
  ) {
    super();
    const isOne = body.length >= HEAD_BYTES && body[0] === MESSAGE && body.readUInt32BE(1) === body.length - HEAD_BYTES;
    this.request = isOne ? new UndecodedRequest(body.subarray(HEAD_BYTES)) : new UndecodableRequest("not one frame");
    this.metadata = { get: (name) => [headers[name] ?? []].flat() };
    this.session = sessionOf(socket);
    this.encode = encoderOf(method.output);
    response.setHeader("content-type", GRPC_WEB);
    // Disable response buffering in nginx, which would delay the messages of a watch.
    response.setHeader("x-accel-buffering", "no");
    response.on("drain", () => this.emit("drain")).on("close", () => this.emit("cancelled"));
    this.on("error", (status: WireStatus) => this.end(status));
  }

  readonly answer: UnaryCallback = (failure, message) => {
    if (message) this.write(message);
    this.end(failure ?? undefined);
  };

  write(messages: object): boolean {
    const frames = [messages].flat().map((message) => framed(MESSAGE, this.encode(message)));
    return this.response.writableEnded || this.response.write(Buffer.concat(frames.flat()));
  }

  end(failure?: WireStatus): void {
    const lines = [`grpc-status: ${failure?.code ?? 0}\r\n`];
    if (failure) lines.push(`grpc-message: ${encodeURIComponent(failure.details.toWellFormed())}\r\n`);
    for (const details of failure?.metadata.get("grpc-status-details-bin") ?? [])
      lines.push(`grpc-status-details-bin: ${details.toString("base64")}\r\n`);
    this.response.end(Buffer.concat(framed(TRAILERS, [Buffer.from(lines.join(""))])));
  }
}

function framed(flag: number, pieces: EncodedMessage): EncodedMessage {
  const head = Buffer.alloc(HEAD_BYTES, flag);
  const sizeBytes = pieces.reduce((sum, { length }) => sum + length, 0);
  head.writeUInt32BE(sizeBytes, 1);
  return [head, ...pieces];
}
