import type { EventEmitter } from "node:events";
import type { ServerHttp2Stream } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import type { DescMethod } from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import { VERSION_HEADER } from "@safefile/client/internal/replica-version";
import { SERVICES } from "../../services/api/grpc/services.js";
import { allowFarDeadlines } from "../../services/api/grpc/timeout-header.js";
import { alteredMessages, restated, statusOf } from "./altered.js";
import { type Fault, faultSchema } from "./fault.js";
import { Relay } from "./relay.js";
import { asksToFollow, offsetOf, requestIdOf } from "./request.js";

const MESSAGE_BYTES_MAX = 16 * 1024 * 1024;

/** One call as the client sent it. */
export interface Seen {
  readonly method: string;
  readonly startMs: number;
  /** When the call was answered or broken. */
  endMs: number | undefined;
  requestId: string | undefined;
  readonly traceparent: string | undefined;
  /** For an upload or a download: the offset of its first chunk. */
  firstOffset: number | undefined;
  /** The size of its messages. */
  bytes: number;
  messages: number;
}

/** TLS on both sides of a proxy. The token of a call passes through it. */
export interface ProxyTls {
  readonly server: grpc.ServerCredentials;
  readonly upstream: grpc.ChannelCredentials;
  readonly serverName: string;
}

type Raw = grpc.ServerDuplexStream<Buffer, Buffer>;
/** grpc-js does not show the stream of a call. */
const streamOf = (call: object) => (call as { call: { stream: ServerHttp2Stream } }).call.stream;
const same = (bytes: Buffer) => bytes;

/** A proxy before a replica, for one run of one case. It records every call, and misbehaves as the case demands. */
export class FaultyProxy {
  readonly seen: Seen[] = [];
  readonly #server: grpc.Server;
  readonly #upstream: grpc.Client;
  readonly relay: Relay;
  #faults: Array<{ fault: Fault; skip: number; left: number }> = [];
  #port = 0;

  constructor(
    address: string,
    private readonly tls?: ProxyTls,
    streamsMax?: number,
  ) {
    const options = {
      "grpc.max_receive_message_length": MESSAGE_BYTES_MAX,
      "grpc.max_send_message_length": MESSAGE_BYTES_MAX,
      "grpc.enable_retries": 0,
      "grpc.enable_channelz": 0,
    };
    this.#server = new grpc.Server({ ...options, ...(streamsMax && { "grpc.max_concurrent_streams": streamsMax }) });
    allowFarDeadlines(this.#server);
    this.#upstream = new grpc.Client(address, tls?.upstream ?? grpc.credentials.createInsecure(), {
      ...options,
      ...(tls && { "grpc.ssl_target_name_override": tls.serverName }),
    });
    this.relay = new Relay(() => this.#port);
    // On the wire a unary call is a stream with one message, so all RPCs pass as streams of bytes.
    for (const method of SERVICES.flatMap((service) => service.methods)) {
      const path = `/${method.parent.typeName}/${method.name}`;
      const kind = { requestStream: true, responseStream: true } as const;
      const serialize = {
        requestSerialize: same,
        requestDeserialize: same,
        responseSerialize: same,
        responseDeserialize: same,
      };
      this.#server.addService(
        { call: { path, ...kind, ...serialize } },
        {
          call: (call: Raw) => void this.#serve(method, path, call),
        },
      );
    }
  }

  async start(): Promise<void> {
    this.#port = await new Promise<number>((resolve, reject) =>
      this.#server.bindAsync(
        "127.0.0.1:0",
        this.tls?.server ?? grpc.ServerCredentials.createInsecure(),
        (error, port) => (error ? reject(error) : resolve(port)),
      ),
    );
    await this.relay.start();
  }

  get address(): string {
    return `127.0.0.1:${this.relay.port}`;
  }

  misbehave(fault: Fault): void {
    faultSchema.parse(fault);
    this.#faults.push({ fault, skip: fault.skip, left: fault.times });
  }

  behave(): void {
    this.#faults = [];
  }

  breakConnections(): void {
    this.relay.breakAll();
  }

  /** Makes the replica unreachable through this proxy. */
  leave(): Promise<void> {
    return this.relay.stop();
  }

  async stop(): Promise<void> {
    await this.relay.stop();
    this.#server.forceShutdown();
    this.#upstream.close();
  }

  /** Joins all faults that apply to this call into one. Earlier faults take precedence. */
  #faultOf(method: DescMethod): Fault | undefined {
    const met = this.#faults.filter((one) => {
      if (one.fault.on !== method.name || one.left <= 0) return false;
      if (one.skip > 0) {
        one.skip--;
        return false;
      }
      one.left--;
      return true;
    });
    if (met.length === 0) return undefined;
    return Object.assign({}, ...met.map(({ fault }) => fault).reverse()) as Fault;
  }

  async #serve(method: DescMethod, path: string, call: Raw): Promise<void> {
    const [traceparent] = call.metadata.get("traceparent");
    const seen: Seen = {
      method: method.name,
      startMs: performance.now(),
      endMs: undefined,
      requestId: undefined,
      traceparent: traceparent?.toString(),
      firstOffset: undefined,
      bytes: 0,
      messages: 0,
    };
    this.seen.push(seen);
    call.on("error", () => undefined);
    try {
      const status = await this.#pass(method, path, call, seen);
      seen.endMs = performance.now();
      if (status === undefined) return;
      if (status.code === grpc.status.OK) call.end(status.metadata);
      else call.emit("error", status);
    } catch (error) {
      seen.endMs = performance.now();
      call.emit("error", { code: grpc.status.INTERNAL, details: `the proxy failed: ${error}` });
    }
  }

  /** Passes a call on, and returns the status with which it ends. Undefined when it has ended without one. */
  async #pass(method: DescMethod, path: string, call: Raw, seen: Seen): Promise<grpc.StatusObject | undefined> {
    const met = this.#faultOf(method);
    const fault = met?.onlyFollowing && !asksToFollow(method, await peek(call)) ? undefined : met;
    if (fault?.isHeld) return void (await either(call, "cancelled"));
    if (fault?.delayMs !== undefined) await sleep(fault.delayMs);
    if (fault?.httpStatus !== undefined) {
      call.resume();
      streamOf(call).respond({ ":status": fault.httpStatus, "content-type": "text/html" });
      streamOf(call).end("<html>refused</html>");
      return undefined;
    }
    if (fault?.refuse !== undefined) {
      // The first message has the request id.
      this.#note(method, await new Promise<Buffer>((resolve) => call.once("data", resolve).resume()), seen);
      return statusOf(fault.refuse);
    }
    const metadata = call.metadata.clone();
    const up = this.#upstream.makeBidiStreamRequest<Buffer, Buffer>(path, same, same, metadata, {
      deadline: call.getDeadline(),
    });
    up.on("error", () => undefined);
    const ended = new Promise<grpc.StatusObject>((resolve) => up.once("status", resolve));
    call.on("cancelled", () => up.cancel());
    const breaks = { leftBytes: fault?.breakAfterBytes ?? Number.POSITIVE_INFINITY };
    const asking = this.#ask(method, call, up, seen, fault, breaks);
    const answering = this.#answer(method, call, up, fault, breaks);
    const status = await ended;
    const isCut = await answering;
    asking.catch(() => undefined);
    if (isCut && fault?.reset) return void streamOf(call).destroy(new Error("planted"));
    if (isCut) return { code: grpc.status.UNAVAILABLE, details: "planted", metadata: new grpc.Metadata() };
    if (fault?.breakInsteadOfAnswer) this.breakConnections();
    if (fault?.lose !== undefined) return statusOf(fault.lose);
    return fault?.restate !== undefined && status.code !== grpc.status.OK ? restated(status, fault.restate) : status;
  }

  async #ask(
    method: DescMethod,
    call: Raw,
    up: grpc.ClientDuplexStream<Buffer, Buffer>,
    seen: Seen,
    fault: Fault | undefined,
    breaks: { leftBytes: number },
  ): Promise<void> {
    // By default the iterator destroys a call that was ended before its last request, and with it an unsent status.
    for await (const message of call.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      this.#note(method, message, seen);
      this.#count(message, breaks);
      if (up.writableEnded) continue;
      if (seen.messages === fault?.endAfterMessages) up.end(message);
      else if (!up.write(message)) await either(up, "drain", "status");
    }
    // Like any proxy on grpc-js, this one also passes on the end that a cancellation brings.
    up.end();
  }

  /** Returns whether the fault has cut the answer short. */
  async #answer(
    method: DescMethod,
    call: Raw,
    up: grpc.ClientDuplexStream<Buffer, Buffer>,
    fault: Fault | undefined,
    breaks: { leftBytes: number },
  ): Promise<boolean> {
    let left = fault?.failAfterMessages ?? Number.POSITIVE_INFINITY;
    const isLost = fault?.lose !== undefined || fault?.breakInsteadOfAnswer === true;
    const headers = new grpc.Metadata();
    up.once("metadata", (received: grpc.Metadata) => {
      const version = fault?.version ?? received.get(VERSION_HEADER)[0];
      if (version) headers.set(VERSION_HEADER, version);
    });
    try {
      for await (const message of up as AsyncIterable<Buffer>) {
        this.#count(message, breaks);
        if (fault?.answerDelayMs !== undefined) await sleep(fault.answerDelayMs);
        if (isLost || left-- <= 0) continue;
        // grpc-js sends only the first headers.
        call.sendMetadata(headers);
        for (const altered of fault === undefined ? [message] : alteredMessages(method.output, message, fault))
          if (!call.write(altered) && !call.cancelled) await either(call, "drain", "cancelled");
      }
    } catch {
      // The status of the call says how it ended.
    }
    return left < 0;
  }

  #note(method: DescMethod, message: Buffer, seen: Seen): void {
    seen.bytes += message.length;
    seen.messages++;
    if (seen.messages === 1) seen.requestId = requestIdOf(method, message);
    // A large transaction has its operations before the first chunk.
    if (seen.messages <= 3) seen.firstOffset ??= offsetOf(method, message);
  }

  #count(message: Buffer, breaks: { leftBytes: number }): void {
    if (breaks.leftBytes === Number.NEGATIVE_INFINITY) return;
    breaks.leftBytes -= message.length;
    if (breaks.leftBytes >= 0) return;
    breaks.leftBytes = Number.NEGATIVE_INFINITY;
    this.breakConnections();
  }
}

/** The first message of a call, which stays in its stream. */
function peek(call: Raw): Promise<Buffer> {
  return new Promise((resolve) =>
    call.once("data", (message: Buffer) => {
      call.pause().unshift(message);
      resolve(message);
    }),
  );
}

/** Waits for one of these events. Errors are ignored, because the status has them. */
function either(emitter: EventEmitter, ...events: readonly string[]): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      for (const event of events) emitter.off(event, end);
      resolve();
    };
    for (const event of events) emitter.on(event, end);
  });
}
