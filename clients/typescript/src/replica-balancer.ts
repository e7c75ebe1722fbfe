import { createHash } from "node:crypto";
import { type ChannelOptions, connectivityState, experimental, Metadata } from "@grpc/grpc-js";
import type { Subchannel } from "./connection.js";

const POLICY = "safefile_failover";
/**
 * The name of the channel option that passes the `BalancerListener` to the balancer. grpc-js shares connections only
 * among channels with equal options, and each channel has a different listener. The prefix makes grpc-js ignore this
 * option in that comparison.
 */
const LISTENER = `${experimental.SUBCHANNEL_ARGS_EXCLUDE_KEY_PREFIX}.safefile_listener`;
const SEED = `${experimental.SUBCHANNEL_ARGS_EXCLUDE_KEY_PREFIX}.safefile_seed`;

type Update = Parameters<experimental.LoadBalancer["updateAddressList"]>;

/** Called when new calls go to another connection; with undefined while there is no connection. */
export type BalancerListener = (balancer: ReplicaBalancer | undefined, subchannel: Subchannel | undefined) => void;

/** The options of a channel that uses `ReplicaBalancer`. Without a seed, the addresses keep their order. */
export const balancerOptions = (listener: BalancerListener, seed: string | undefined): ChannelOptions => ({
  "grpc.service_config": JSON.stringify({ loadBalancingConfig: [{ [POLICY]: {} }] }),
  [LISTENER]: listener,
  [SEED]: seed,
});

let generations = 0;

/**
 * A grpc-js load-balancing policy that adds failover to `pick_first`, which never abandons an open connection by
 * itself. `leave` restarts `pick_first` with the failed replicas moved to the end of the address list.
 */
export class ReplicaBalancer implements experimental.LoadBalancer {
  #child: experimental.ChildLoadBalancerHandler;
  #update: Update | undefined;
  #known: readonly string[] = [];
  /** The addresses of the replicas that have failed, with the most recent failure last. */
  #failed: readonly string[] = [];
  #generation = 0;

  constructor(private readonly helper: experimental.ChannelControlHelper) {
    this.#child = this.#newChild();
  }

  /**
   * The replica addresses from the last name resolution. Empty if an HTTP proxy is used: the proxy then resolves the
   * name, so the client cannot choose a replica.
   */
  get replicas(): readonly string[] {
    return this.#update?.[2]["grpc.http_connect_target"] ? [] : this.#known;
  }

  /** Fails over from `address`. Calls in flight there continue, and its connection closes after the last one. */
  leave(address: string): void {
    this.#failed = [...this.#failed.filter((each) => each !== address && this.#known.includes(each)), address];
    this.reconnect();
  }

  /** Makes a new connection, and looks the name up again. */
  reconnect(): void {
    this.#generation = ++generations;
    this.#child.destroy();
    this.#child = this.#newChild();
    this.#report(connectivityState.CONNECTING, new experimental.QueuePicker(this), null);
    if (this.#update) this.updateAddressList(...this.#update);
    this.helper.requestReresolution();
  }

  updateAddressList(...update: Update): boolean {
    const [found, , options, note] = update;
    // Keep the last successful lookup, so that failover works during a DNS outage.
    if (found.ok || !this.#update) this.#update = update;
    if (found.ok) this.#known = found.value.map(addressOf);
    const rank = (endpoint: experimental.Endpoint) => this.#failed.indexOf(addressOf(endpoint));
    return this.#child.updateAddressList(
      found.ok
        ? experimental.statusOrFromValue(shuffled(found.value, options[SEED]).sort((a, b) => rank(a) - rank(b)))
        : found,
      experimental.parseLoadBalancingConfig({ pick_first: {} }),
      // An option that changes with each failover forces new connections. Otherwise `pick_first` would find the open
      // connection to the failed replica, and prefer it.
      { ...options, "safefile.generation": this.#generation },
      note,
    );
  }

  exitIdle(): void {
    this.#child.exitIdle();
  }

  resetBackoff(): void {
    this.#child.resetBackoff();
  }

  /** grpc-js also calls this for a channel that has been idle for long. */
  destroy(): void {
    this.#listener?.(undefined, undefined);
    this.#child.destroy();
  }

  getTypeName(): string {
    return POLICY;
  }

  get #listener(): BalancerListener | undefined {
    return this.#update?.[2][LISTENER];
  }

  #newChild(): experimental.ChildLoadBalancerHandler {
    return new experimental.ChildLoadBalancerHandler(
      experimental.createChildChannelControlHelper(this.helper, { updateState: (...state) => this.#report(...state) }),
    );
  }

  #report(state: connectivityState, picker: experimental.Picker, error: string | null): void {
    const isReady = state === connectivityState.READY;
    const picked = isReady ? picker.pick({ metadata: new Metadata(), extraPickInfo: {} }) : undefined;
    this.#listener?.(this, picked?.subchannel?.getRealSubchannel());
    this.helper.updateState(state, picker, error);
  }
}

const addressOf = ({ addresses }: experimental.Endpoint): string =>
  experimental.subchannelAddressToString(addresses[0]!);

/**
 * Spreads the clients of one name over its addresses. One seed gives the same order after each lookup. The family of
 * the first address stays in front, because the system may know that the other one has no route.
 */
function shuffled(found: readonly experimental.Endpoint[], seed: string | undefined): experimental.Endpoint[] {
  if (seed === undefined || found.length < 2) return [...found];
  const isIPv6 = (endpoint: experimental.Endpoint) => addressOf(endpoint).startsWith("[");
  const keyOf = (endpoint: experimental.Endpoint) =>
    Number(isIPv6(endpoint) !== isIPv6(found[0]!)) * 2 ** 32 +
    createHash("sha256").update(seed).update(addressOf(endpoint)).digest().readUInt32BE();
  return [...found].sort((a, b) => keyOf(a) - keyOf(b));
}

class BalancerConfig implements experimental.TypedLoadBalancingConfig {
  static createFromJson = () => new BalancerConfig();
  getLoadBalancerName = () => POLICY;
  toJsonObject = () => ({ [POLICY]: {} });
}

experimental.registerLoadBalancerType(POLICY, ReplicaBalancer, BalancerConfig);
