import { isIP } from "node:net";
import { hostAndPortOf } from "../../config/address.js";
import { tryPort } from "../port.js";

export interface ReplicaAddresses {
  readonly listen: string;
  readonly metrics: string;
}

export const WILDCARDS = ["0.0.0.0", "::"];

export const addressOf = (host: string, port: number): string => `${isIP(host) === 6 ? `[${host}]` : host}:${port}`;

/** Adds `steps` to both ports. The replicas of one host use consecutive ports. */
export function movedBy({ listen, metrics }: ReplicaAddresses, steps: number): ReplicaAddresses {
  const moved = (address: string): string =>
    addressOf(hostAndPortOf(address).host, hostAndPortOf(address).port + steps);
  return { listen: moved(listen), metrics: moved(metrics) };
}

/** Where a program of the same host reaches a replica. */
export function localAddressOf(listen: string): string {
  const { host, port } = hostAndPortOf(listen);
  return WILDCARDS.includes(host) ? addressOf("127.0.0.1", port) : listen;
}

/**
 * A warning for each address that is not free. This is not an error, since the old server that is being replaced may
 * still run.
 */
export async function portWarnings(addresses: readonly string[]): Promise<string[]> {
  const warnings: string[] = [];
  for (const address of addresses) {
    const { host, port } = hostAndPortOf(address);
    await tryPort(host, port).catch(({ code, message }: NodeJS.ErrnoException) =>
      warnings.push(
        code === "EADDRINUSE"
          ? `Warning: ${address} is taken by another program. Stop that before you start the units.`
          : `Warning: ${address} cannot be used now (${message}).`,
      ),
    );
  }
  return warnings;
}
