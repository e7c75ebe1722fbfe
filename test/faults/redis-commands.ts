/** The injector's hold on the commands that a replica sends to Redis. */
import type { Fault } from "./fault.js";

/** Lets each command time out at once for which `faultAt` gives a fault. Those of a handshake do not count. */
export async function interceptRedisCommands(faultAt: (command: string) => Fault | undefined): Promise<void> {
  const { Redis } = await import("ioredis");
  const { sendCommand } = Redis.prototype;
  Redis.prototype.sendCommand = function (command, pipeline) {
    const fault = this.status === "ready" ? faultAt(command.name) : undefined;
    if (fault?.do !== "fail") return sendCommand.call(this, command, pipeline);
    const fail = () => command.reject(new Error("Command timed out"));
    // A pipeline is written only when it has all its commands, so there only the reply can be lost.
    if (fault.carriedOut || pipeline) {
      command.resolve = fail;
      return sendCommand.call(this, command, pipeline);
    }
    setImmediate(fail);
    return command.promise;
  };
}
