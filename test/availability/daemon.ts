import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { until } from "../../services/model/async/waiting.js";
import { type Cleanup, endWithParent } from "../support/cleanup.js";

/** Starts a server, and returns when it listens at `address`. */
export async function startDaemon(cleanup: Cleanup, address: string, program: string, args: string[]): Promise<void> {
  const child = spawn(program, args, { stdio: ["ignore", "ignore", "pipe"] });
  await once(child, "spawn");
  endWithParent(child);
  const closed = once(child, "close");
  cleanup.defer(() => child.kill("SIGKILL") && closed);
  let said = "";
  child.stderr.on("data", (text) => {
    said = (said + text).slice(-4_000);
  });
  const [host, port] = address.split(":");
  const listens = () => {
    assert(child.exitCode === null, `${program} has ended: ${said}`);
    const socket = connect(Number(port), host);
    return once(socket, "connect").then(
      () => Boolean(socket.destroy()),
      () => false,
    );
  };
  assert(await until({ pauseMs: 50, msMax: 60_000 }, listens), `${program} does not listen: ${said}`);
}
