import * as grpc from "@grpc/grpc-js";
import { targetOf } from "./address-list.js";
import type { Endpoint } from "./endpoint.js";
import { balancerOptions, type ReplicaBalancer } from "./replica-balancer.js";
import { isUnavailable } from "./safefile-error.js";
import { SILENT_MS, SilenceDetector } from "./silence.js";

/** The interface common to all four call types of grpc-js. */
export type AnyCall = grpc.ClientUnaryCall;

const HEALTH_CHECK = "/grpc.health.v1.Health/Check";
const same = (bytes: Buffer): Buffer => bytes;

/**
 * Keeps a client at one replica while that works, and moves it to the next one when a call is UNAVAILABLE or the
 * replica is silent.
 */
export class Failover {
  /** How many failovers there have been. */
  count = 0;
  readonly #client: grpc.Client;
  #balancer: ReplicaBalancer | undefined;
  /** Where new calls go; undefined while there is no connection. */
  #address: string | undefined;
  /** Like `#address`, but kept after the connection breaks, until the failover. */
  #lastAddress: string | undefined;
  /**
   * The open calls, with the replica address of each. `getPeer` of grpc-js is not enough, because it knows the address
   * only after an answer, and a silent replica never answers.
   */
  readonly #calls = new Map<AnyCall, string | undefined>();
  readonly #silence = new SilenceDetector({
    awaited: () => [...this.#calls.values()].map((address) => (this.#hasAlternative(address) ? address : undefined)),
    check: (address, onAnswer) => this.#checkHealth(address, onAnswer),
    onSilent: (address) => this.#abandon(address),
  });

  constructor(
    private readonly endpoint: Pick<Endpoint, "address" | "host" | "credentials">,
    private readonly options: grpc.ClientOptions,
  ) {
    const balancing = balancerOptions((balancer, address) => {
      this.#balancer = balancer;
      this.#address = address;
      this.#lastAddress = address ?? this.#lastAddress;
      for (const [call, at] of this.#calls) if (at === undefined) this.#calls.set(call, address);
    });
    this.#client = new grpc.Client(endpoint.address, endpoint.credentials, { ...options, ...balancing });
  }

  get replicas(): number {
    return this.#balancer?.replicas.length ?? 0;
  }

  /** Begins a call at the current replica. `begin` must call `heard` for each message that arrives. */
  call<C extends AnyCall>(begin: (client: grpc.Client, heard: () => void) => C): C {
    const call: C = begin(this.#client, () => this.#heard(call));
    this.#calls.set(call, this.#address);
    this.#silence.start();
    call.on("status", (status: grpc.StatusObject) => this.#ended(call, status));
    return call;
  }

  /** Directs new calls away from the replica of `call`. That call continues. */
  leave(call: AnyCall): void {
    this.#failOver(call.getPeer());
  }

  close(): void {
    this.#balancer = undefined;
    this.#silence.stop();
    this.#client.close();
  }

  #hasAlternative(address: string | undefined): address is string {
    return address !== undefined && (this.#balancer?.replicas.some((each) => each !== address) ?? false);
  }

  #heard(call: AnyCall): void {
    const address = call.getPeer();
    if (this.#calls.has(call)) this.#calls.set(call, address);
    this.#silence.heard(address);
  }

  #ended(call: AnyCall, status: grpc.StatusObject): void {
    const address = this.#calls.get(call);
    this.#calls.delete(call);
    if (!this.#hasAlternative(address)) return;
    const isUnanswered = status.code === grpc.status.DEADLINE_EXCEEDED || status.code === grpc.status.CANCELLED;
    if (isUnanswered) this.#silence.expect(address);
    else this.#silence.heard(address);
    if (isUnavailable(status)) this.#failOver(address);
  }

  /**
   * Moves new calls away from `address`. Does nothing if that has happened already, so that calls which fail together
   * cause only one failover.
   */
  #failOver(address: string): void {
    if (address !== this.#lastAddress || !this.#hasAlternative(address)) return;
    this.#lastAddress = undefined;
    this.count += 1;
    this.#balancer?.leave(address);
  }

  #abandon(address: string): void {
    this.#failOver(address);
    const message = `The replica at ${address} was silent for ${SILENT_MS} ms.`;
    for (const [call, at] of this.#calls)
      if (at === address) call.call?.cancelWithStatus(grpc.status.UNAVAILABLE, message);
  }

  /** Sends a health check on a separate connection, so that it does not queue behind an upload on a slow link. */
  #checkHealth(address: string, onAnswer: () => void): () => void {
    const client = new grpc.Client(targetOf([address]), this.endpoint.credentials, {
      "grpc.ssl_target_name_override": this.endpoint.host,
      ...this.options,
      "grpc.enable_http_proxy": 0,
      "grpc.use_local_subchannel_pool": 1,
    });
    let isEnded = false;
    const call = client.makeUnaryRequest(HEALTH_CHECK, same, same, Buffer.alloc(0), (error) => {
      // An error, such as a refused connection, also counts as an answer from the replica's host. EHOSTUNREACH and
      // ENETUNREACH do not, because the network reports them when the host is down.
      if (!isEnded && !/E(HOST|NET)UNREACH/.test(error?.details ?? "")) onAnswer();
    });
    return () => {
      isEnded = true;
      call.cancel();
      client.close();
    };
  }
}
