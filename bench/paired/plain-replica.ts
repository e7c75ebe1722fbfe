/** A replica without the direct path: grpc-js keeps its own handler of streams, whatever the replica assigns. */
import { Server } from "@grpc/grpc-js";
import { REPLICA_MAIN } from "../../services/node-arguments.js";

const handler: unknown = Reflect.get(Server.prototype, "_streamHandler");
Object.defineProperty(Server.prototype, "_streamHandler", { get: () => handler, set: () => undefined });
await import(REPLICA_MAIN);
