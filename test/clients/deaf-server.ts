import { type AddressInfo, createServer } from "node:net";
import type { Cleanup } from "../support/cleanup.js";

/** Starts a server that takes connections and closes them at once. Returns its address. */
export async function startDeafServer(cleanup: Cleanup): Promise<string> {
  const server = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  cleanup.defer(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}
