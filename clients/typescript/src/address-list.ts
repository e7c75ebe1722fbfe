import { experimental } from "@grpc/grpc-js";

const SCHEME = "safefile";

/**
 * A grpc-js resolver for a list of `host:port`, of which the first that answers is used. The built-in list schemes
 * accept only IP addresses. Names are looked up for each new connection.
 */
class AddressList implements experimental.Resolver {
  #isTold = false;

  constructor(
    private readonly target: experimental.GrpcUri,
    private readonly listener: experimental.ResolverListener,
  ) {}

  updateResolution(): void {
    if (this.#isTold) return;
    this.#isTold = true;
    const endpoints = this.target.path.split(",").map((address) => ({ addresses: [endpointOf(address)] }));
    process.nextTick(() => this.listener(experimental.statusOrFromValue(endpoints), {}, null, ""));
  }

  destroy(): void {
    this.#isTold = false;
  }

  static getDefaultAuthority({ path }: experimental.GrpcUri): string {
    return path.split(",")[0]!;
  }
}

experimental.registerResolver(SCHEME, AddressList);

/** The addresses as one text for grpc-js. */
export const targetOf = (addresses: readonly string[]): string => `${SCHEME}:${addresses.join(",")}`;

function endpointOf(address: string): { host: string; port: number } {
  const { host, port } = experimental.splitHostPort(address)!;
  return { host, port: port! };
}
