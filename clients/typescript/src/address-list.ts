import { experimental } from "@grpc/grpc-js";

const SCHEME = "safefile";

/**
 * A grpc-js resolver for a list of `host:port` addresses. It is needed because the built-in list schemes accept only IP
 * addresses. Host names are passed on unresolved, so each new connection looks them up.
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

/** Whether the caller has listed the addresses of this target, and so has given their order. */
export const isList = (target: string): boolean => target.includes(",");

function endpointOf(address: string): { host: string; port: number } {
  const { host, port } = experimental.splitHostPort(address)!;
  return { host, port: port! };
}
