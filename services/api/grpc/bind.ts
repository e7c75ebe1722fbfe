import * as grpc from "@grpc/grpc-js";
import { protectSocket, removeDeadSocket } from "../../access/socket-file.js";
import { ListenError } from "./listen-error.js";

export const PLAIN = grpc.ServerCredentials.createInsecure();

/** Binds an address and returns it with its port. */
export async function bind(server: grpc.Server, address: string, credentials: grpc.ServerCredentials): Promise<string> {
  const [, socket] = /^unix:(?:\/\/)?(.+)$/.exec(address) ?? [];
  // Remove a socket file that a killed server has left. This cannot wait until a bind has failed, because grpc-js
  // caches the failure, and would return it for the second attempt too.
  if (socket) await removeDeadSocket(socket);
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync(address, socket ? PLAIN : credentials, (error, bound) =>
      error ? reject(new ListenError(address, error)) : resolve(bound),
    ),
  );
  if (!socket) return address.replace(/:\d+$/, `:${port}`);
  await protectSocket(socket);
  return address;
}
