import * as grpc from "@grpc/grpc-js";
import { isList, targetOf } from "./address-list.js";
import { type AnyCall, Connection, HEALTH_CHECK, type Subchannel } from "./connection.js";
import type { Endpoint } from "./endpoint.js";
import { type BalancerListener, balancerOptions, type ReplicaBalancer } from "./replica-balancer.js";
import { isUnavailable } from "./safefile-error.js";
import { SilenceDetector } from "./silence.js";

/** The least time between two failovers at one address. Hundreds of failing calls would each open a connection. */
const FAILOVER_MS_MIN = 250;
/** How long connecting may take before it begins anew; doubled each time. grpc-js itself waits for ever. */
const CONNECT_MS_MIN = 3_000;
const CONNECT_MS_MAX = 24_000;
const same = (bytes: Buffer): Buffer => bytes;

/** grpc-js reports an IP address a moment after the first call, and then connects even if its channel is closed. */
function closeForGood(client: grpc.Client): void {
  client.close();
  setImmediate(() => client.close());
}

/**
 * Keeps a client at one connection while that works. When a call is UNAVAILABLE or the connection is silent, it makes a
 * new one: to the next replica, or else to the same address.
 */
export class Failover {
  /** How many failovers there have been. */
  count = 0;
  readonly #client: grpc.Client;
  #balancer: ReplicaBalancer | undefined;
  /** Where new calls go; undefined while there is no connection. */
  #current: Connection | undefined;
  /** Like `#current`, but kept after the connection breaks, until the failover. */
  #last: Connection | undefined;
  /** The current connection, and earlier ones that still have calls. */
  readonly #connections = new Set<Connection>();
  /**
   * The connection of each open call. `getPeer` of grpc-js is not enough, because it knows the address only after an
   * answer, and a silent replica never answers.
   */
  readonly #calls = new Map<AnyCall, Connection>();
  /** The open calls that wait for a connection. */
  readonly #waiting = new Set<AnyCall>();
  #connecting: { readonly sinceMs: number; readonly msMax: number } | undefined;
  #failoverMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;
  readonly #silence = new SilenceDetector({
    awaited: () => this.#awaited(),
    hasAlternative: (connection) => this.#hasAlternative(connection),
    checkConnection: (connection, onAnswer, onRefused) => connection.check(this.#authority, onAnswer, onRefused),
    checkReplica: ({ address }, onAnswer) => {
      const options = {
        "grpc.ssl_target_name_override": this.endpoint.host,
        ...this.options,
        "grpc.enable_http_proxy": 0,
      };
      // An error, such as a refused connection, also counts as an answer from the replica's host. EHOSTUNREACH and
      // ENETUNREACH do not, because the network reports them when the host is down.
      return this.#check(targetOf([address]), options, onAnswer, ({ details }) => !/E(HOST|NET)UNREACH/.test(details));
    },
    checkAddress: (_, onAnswer) =>
      this.#check(this.endpoint.address, this.options, onAnswer, (error) => !isUnavailable(error)),
    onSilent: (connection, silentMs) => this.#abandon(connection, silentMs),
  });

  constructor(
    private readonly endpoint: Pick<Endpoint, "address" | "host" | "credentials">,
    private readonly options: grpc.ClientOptions,
    /** Gives the addresses of one name their order. */
    seed: string,
  ) {
    const onConnected: BalancerListener = (balancer, subchannel) => this.#connected(balancer, subchannel);
    const balancing = balancerOptions(onConnected, isList(endpoint.address) ? undefined : seed);
    this.#client = new grpc.Client(endpoint.address, endpoint.credentials, { ...options, ...balancing });
  }

  get replicas(): number {
    return this.#balancer?.replicas.length ?? 0;
  }

  get openCalls(): number {
    return this.#calls.size + this.#waiting.size;
  }

  /** Begins a call at the current replica. The caller must report each sign of life by `heard`. */
  call<C extends AnyCall>(begin: (client: grpc.Client) => C): C {
    const call = begin(this.#client);
    if (this.#current) this.#attach(call, this.#current);
    else this.#waiting.add(call);
    this.#silence.start();
    call.on("status", (status: grpc.StatusObject) => this.#ended(call, status));
    return call;
  }

  heard(call: AnyCall): void {
    const connection = this.#calls.get(call);
    if (!connection) return;
    const current = this.#current;
    // grpc-js chooses the connection a moment after the call has begun, and a failover may have come between.
    if (current && current.address !== connection.address && current.address === call.getPeer()) {
      connection.calls.delete(call);
      this.#attach(call, current);
      this.#releaseIfUnused(connection);
    } else this.#silence.heard(connection);
  }

  /** Directs new calls away from the connection of `call`. That call continues. */
  leave(call: AnyCall): void {
    const connection = this.#calls.get(call);
    if (connection) this.#failOver(connection);
  }

  /** Fulfilled when the calls that are open now have ended. */
  async drained(): Promise<void> {
    const calls = [...this.#waiting, ...this.#calls.keys()];
    await Promise.all(calls.map((call) => new Promise((resolve) => call.once("status", resolve))));
  }

  /** Calls under way go on, and their connections close after the last one. */
  close(): void {
    this.#isClosed = true;
    this.#balancer = undefined;
    this.#silence.stop();
    for (const connection of this.#connections) connection.release();
    this.#connections.clear();
    this.#calls.clear();
    closeForGood(this.#client);
  }

  get #authority(): string {
    const { host } = this.endpoint;
    return this.options["grpc.default_authority"] ?? (host.includes(":") ? `[${host}]` : host);
  }

  #connected(balancer: ReplicaBalancer | undefined, subchannel: Subchannel | undefined): void {
    if (this.#isClosed) return;
    this.#balancer = balancer;
    const before = this.#current;
    this.#current =
      subchannel &&
      ([...this.#connections].find((each) => each.subchannel === subchannel) ?? new Connection(subchannel));
    if (before) this.#releaseIfUnused(before);
    if (!this.#current) return;
    this.#connections.add(this.#current);
    this.#last = this.#current;
    this.#connecting = undefined;
    for (const call of this.#waiting) this.#attach(call, this.#current);
    this.#waiting.clear();
  }

  #attach(call: AnyCall, connection: Connection): void {
    this.#calls.set(call, connection);
    connection.calls.add(call);
  }

  #releaseIfUnused(connection: Connection): void {
    if (connection === this.#current || connection.calls.size > 0 || !this.#connections.delete(connection)) return;
    this.#silence.heard(connection);
    connection.release();
  }

  #awaited(): (Connection | undefined)[] {
    const awaited = [...this.#connections].filter(({ calls }) => calls.size > 0);
    if (this.#waiting.size === 0) return awaited;
    this.#limitConnecting();
    return [...awaited, undefined];
  }

  /** Connects anew, with a new lookup, if calls have lacked a connection for too long. That ends no call. */
  #limitConnecting(): void {
    const nowMs = performance.now();
    this.#connecting ??= { sinceMs: nowMs, msMax: CONNECT_MS_MIN };
    if (nowMs - this.#connecting.sinceMs < this.#connecting.msMax) return;
    this.#connecting = { sinceMs: nowMs, msMax: Math.min(CONNECT_MS_MAX, 2 * this.#connecting.msMax) };
    this.#balancer?.reconnect();
  }

  #hasAlternative({ address }: Connection): boolean {
    return this.#balancer?.replicas.some((each) => each !== address) ?? false;
  }

  #ended(call: AnyCall, status: grpc.StatusObject): void {
    if (this.#waiting.delete(call)) this.#limitConnecting();
    const connection = this.#calls.get(call);
    if (!connection) return;
    this.#calls.delete(call);
    connection.calls.delete(call);
    const isUnanswered = status.code === grpc.status.DEADLINE_EXCEEDED || status.code === grpc.status.CANCELLED;
    if (isUnanswered) this.#silence.expect(connection);
    else this.#silence.heard(connection);
    if (isUnavailable(status)) this.#failOver(connection);
    this.#releaseIfUnused(connection);
  }

  /**
   * Moves new calls away from `connection`. Does nothing if that has happened already, so that calls which fail
   * together cause only one failover.
   */
  #failOver(connection: Connection): void {
    if (connection !== this.#last) return;
    if (!this.#hasAlternative(connection) && performance.now() - this.#failoverMs < FAILOVER_MS_MIN) return;
    this.#failoverMs = performance.now();
    this.#last = undefined;
    this.count += 1;
    this.#balancer?.leave(connection.address);
  }

  #abandon(connection: Connection, silentMs: number): void {
    this.#failOver(connection);
    const message = `The replica at ${connection.address} was silent for ${silentMs} ms.`;
    for (const call of connection.calls) call.call?.cancelWithStatus(grpc.status.UNAVAILABLE, message);
  }

  /** Sends a health check on a new connection, where it does not queue behind an upload on a slow link. */
  #check(
    target: string,
    options: grpc.ClientOptions,
    onAnswer: () => void,
    isAnswer: (error: grpc.ServiceError) => boolean,
  ): () => void {
    const client = new grpc.Client(target, this.endpoint.credentials, {
      ...options,
      "grpc.use_local_subchannel_pool": 1,
    });
    let isEnded = false;
    const call = client.makeUnaryRequest(HEALTH_CHECK, same, same, Buffer.alloc(0), (error) => {
      if (!isEnded && (!error || isAnswer(error))) onAnswer();
    });
    return () => {
      isEnded = true;
      call.cancel();
      closeForGood(client);
    };
  }
}
