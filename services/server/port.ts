import { type AddressInfo, createServer } from "node:net";
import { hostAndPortOf } from "../config/address.js";
import { StartError } from "./start-error.js";

/**
 * Checks that a port is free by briefly listening on it, and rejects otherwise. Returns the port; for 0, the OS picks
 * one.
 */
export function tryPort(host: string, port: number): Promise<number> {
  const { promise, resolve, reject } = Promise.withResolvers<number>();
  const server = createServer().once("error", reject);
  server.listen(port, host, () => {
    const found = (server.address() as AddressInfo).port;
    server.close(() => resolve(found));
  });
  return promise;
}

/** Throws StartError unless a replica could listen on all TCP addresses. `example` shows how to name another one. */
export async function checkListen(addresses: readonly string[], example: string): Promise<void> {
  for (const address of addresses.filter((each) => !each.startsWith("unix:"))) {
    const { host, port } = hostAndPortOf(address);
    try {
      await tryPort(host, port);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      throw new StartError(
        code === "EADDRINUSE"
          ? `${address} is taken by another program. Stop that, or choose another address: ${example}`
          : `${address} cannot be used (${message}). Choose another address: ${example}`,
        { cause: error },
      );
    }
  }
}
