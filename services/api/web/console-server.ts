import { once } from "node:events";
import type * as http from "node:http";
import * as https from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import type { DescMethod } from "@bufbuild/protobuf";
import type { TlsFiles } from "../../access/access.js";
import type { Config } from "../../config/config.js";
import type { Reloaded } from "../../config/named-files.js";
import type { AnyHandler, Calls } from "../grpc/call.js";
import { ListenError } from "../grpc/listen-error.js";
import { streamsAnswers } from "../grpc/method-kind.js";
import { rowOf } from "../grpc/rights.js";
import { clientCertificates, contextOf, followRenewals } from "../grpc/tls-credentials.js";
import { type Asset, readAssets } from "./assets.js";
import { hasKnownHost, isSameOrigin, SAFE_HEADERS } from "./browser-rules.js";
import { GRPC_WEB, WebCall } from "./web-call.js";

export interface Route {
  readonly method: DescMethod;
  readonly handler: AnyHandler | undefined;
}

/**
 * The limits on the size of a request and on open connections. Requests are buffered before authentication, so both
 * limits are low. No console request carries file contents.
 */
const REQUEST_BYTES_MAX = 256 * 1024;
const CONNECTIONS_MAX = 512;
/** The timeout for the TLS handshake, and for receiving a request. Responses, such as watches, may take longer. */
const REQUEST_MS_MAX = 30_000;
/**
 * The timeout for idle connections. It exceeds the 60 s of common proxies, so that the proxy closes first. A proxy that
 * sends a request just as the server closes would return 502.
 */
const IDLE_MS_MAX = 75_000;
/** The content type of a gRPC-Web call. The suffix `+proto` is optional, since protobuf is the default. */
const CALL_TYPE = /^application\/grpc-web(\+proto)?\s*(;|$)/i;

/**
 * The HTTP server of the web console. It serves the static files, and passes gRPC-Web calls to the same dispatcher
 * (`Calls`) that the gRPC server uses. It does nothing unless `consoleListen` is set.
 */
export class ConsoleServer {
  private server: http.Server | undefined;
  private assets: ReadonlyMap<string, Asset> = new Map();
  private readonly routes = new Map<string, Route>();
  private readonly hostNames: string[];
  private readonly sockets = new Set<Socket>();
  private readonly answering = new Set<http.ServerResponse>();
  private readonly firstUseMs = new WeakMap<Socket, number>();

  constructor(
    private readonly calls: Calls,
    routes: readonly Route[],
    private readonly settings: Config,
    private readonly tls: Reloaded<TlsFiles> | undefined,
    private readonly onListening: (url: string) => void,
  ) {
    for (const route of routes)
      if (rowOf(route.method).isInConsole)
        this.routes.set(`/${route.method.parent.typeName}/${route.method.name}`, route);
    this.hostNames = (settings.consoleHosts ?? []).map((name) => name.toLowerCase());
  }

  /** Starts to listen. Throws ListenError if the address cannot be used. */
  async listen(): Promise<void> {
    const address = this.settings.consoleListen;
    if (address === undefined) return;
    const host = address.slice(0, address.lastIndexOf(":"));
    this.hostNames.push(host.toLowerCase());
    const server = this.createServer();
    server.maxConnections = CONNECTIONS_MAX;
    server.on("connection", (socket) => this.sockets.add(socket.once("close", () => this.sockets.delete(socket))));
    server.on("request", (request, response) => {
      // With HTTP pipelining, a response has no socket until the previous response has ended. Delay the call until
      // then. If the connection closes first, Node emits no "close" on the waiting response, so a call that had already
      // started would never be cancelled.
      if (response.socket) this.begin(request, response);
      else response.once("socket", () => process.nextTick(() => this.begin(request, response)));
    });
    try {
      this.assets = await readAssets();
      await once(server.listen(Number(address.slice(host.length + 1)), host.replace(/^\[|\]$/g, "")), "listening");
    } catch (error) {
      throw new ListenError(`${address} (consoleListen)`, error as Error);
    }
    // Ignore errors from accepting a connection. An unhandled "error" event would crash the replica.
    this.server = server.on("error", () => undefined);
    this.onListening(`${this.tls ? "https" : "http"}://${host}:${(server.address() as AddressInfo).port}/`);
  }

  /** Takes no new connections, and waits for the answers under way. */
  async close(): Promise<void> {
    this.server?.close();
    await Promise.allSettled([...this.answering].map((each) => once(each, "close")));
    // Cut the remaining connections. Browsers open spare connections in advance, and would keep them open.
    this.disconnect();
  }

  /** Ends all connections at once. */
  disconnect(): void {
    this.server?.close();
    for (const socket of this.sockets) socket.destroy();
  }

  private createServer(): http.Server {
    const options = {
      requestTimeout: REQUEST_MS_MAX,
      keepAliveTimeout: IDLE_MS_MAX,
      keepAlive: true,
      keepAliveInitialDelay: REQUEST_MS_MAX,
    };
    // Load node:http here, and not by an `import`. An import evaluates all its lazy exports, which slows every startup.
    if (!this.tls) return process.getBuiltinModule("node:http").createServer(options);
    const { value } = this.tls;
    const secure = { ...clientCertificates(value), ...contextOf(value), handshakeTimeout: REQUEST_MS_MAX };
    const server = https.createServer({ ...options, ...secure });
    followRenewals(this.tls, (context) => server.setSecureContext(context));
    return server;
  }

  private begin(request: http.IncomingMessage, response: http.ServerResponse): void {
    this.answering.add(response.once("close", () => this.answering.delete(response)));
    // `answer` rejects only if the request was cut off, so just drop the connection. `Calls` reports handler errors.
    this.answer(request, response).catch(() => response.destroy());
  }

  private async answer(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const refuse = (status: number, sentence: string): void =>
      void response.writeHead(status, { "content-type": "text/plain; charset=utf-8" }).end(`${sentence}\n`);
    response.setHeaders(SAFE_HEADERS);
    if (this.isOld(request.socket)) response.setHeader("connection", "close");
    if (!hasKnownHost(request, this.hostNames))
      return refuse(421, "The console is not known by this host name. An administrator can add it to consoleHosts.");
    const [path = ""] = (request.url ?? "").split("?");
    const asset = this.assets.get(path);
    if (asset && (request.method === "GET" || request.method === "HEAD")) return asset.send(request, response);
    const route = this.routes.get(path);
    if (!route || request.method !== "POST") return refuse(404, "The console has no such page or call.");
    if (!isSameOrigin(request)) return refuse(403, "Pages of other sites may not call the console.");
    // Requiring the gRPC-Web content type also blocks cross-site requests. An HTML form cannot send this content type,
    // and a cross-origin script needs a CORS preflight, which is refused above.
    if (!CALL_TYPE.test(request.headers["content-type"] ?? ""))
      return refuse(415, `A call must have the type ${GRPC_WEB}.`);
    const length = request.headers["content-length"];
    if (length === undefined) return refuse(411, "A call must have a Content-Length.");
    if (Number(length) > REQUEST_BYTES_MAX) return refuse(413, `A call may have at most ${REQUEST_BYTES_MAX} bytes.`);
    const { method, handler } = route;
    const call = new WebCall(method, await buffer(request), request, response);
    if (response.destroyed) return;
    const answer = streamsAnswers(method) ? undefined : call.answer;
    this.calls.run(method, handler && this.introducing(handler, response), call, answer);
  }

  /**
   * Wraps `handler` to add two response headers that the console displays: the caller's identity and the volume's name.
   * The handler runs only after authorization, so a refused caller learns neither.
   */
  private introducing(handler: AnyHandler, response: http.ServerResponse): AnyHandler {
    return (input, context) => {
      response.setHeader("safefile-identity", encodeURIComponent(context.caller.identity.toWellFormed()));
      response.setHeader("safefile-volume", this.settings.volumeName);
      return handler(input, context);
    };
  }

  /**
   * Whether the connection has exceeded its maximum age and should be closed. The new handshake then checks the client
   * certificate again, in case its CA has been removed.
   */
  private isOld(socket: Socket): boolean {
    const firstUseMs = this.firstUseMs.get(socket) ?? performance.now();
    this.firstUseMs.set(socket, firstUseMs);
    return performance.now() - firstUseMs > this.settings.connectionAgeMsMax;
  }
}
