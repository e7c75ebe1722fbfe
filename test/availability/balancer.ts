import { writeFile } from "node:fs/promises";
import type { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startDaemon } from "./daemon.js";

const ADDRESS = "127.0.4.1:7420";

const HEADERS = {
  ":method": "POST",
  ":scheme": "http",
  ":path": "/grpc.health.v1.Health/Check",
  ":authority": "replica",
  "content-type": "application/grpc",
  te: "trailers",
};
const frame = (type: number, flags: number, stream: number, payload: readonly number[]) => [
  0,
  0,
  payload.length,
  type,
  flags,
  0,
  0,
  0,
  stream,
  ...payload,
];
const literal = (text: string) => [text.length, ...Buffer.from(text)];
/** HAProxy has no check for gRPC. These are the preface, SETTINGS, HEADERS and DATA of a call in HTTP/2. */
const HEALTH_CHECK = Buffer.from([
  ...Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  ...frame(4, 0, 0, []),
  ...frame(
    1,
    4,
    1,
    Object.entries(HEADERS).flatMap(([name, value]) => [0, ...literal(name), ...literal(value)]),
  ),
  ...frame(0, 1, 1, [0, 0, 0, 0, 0]),
]);
const SERVING = "00000000020801";

/**
 * Starts HAProxy as a TCP balancer, and returns its address. Like a Kubernetes Service, it closes no connection when a
 * check fails. New connections go to the first healthy replica, which is the one that the events hit.
 */
export async function startBalancer(cleanup: Cleanup, replicas: readonly string[]): Promise<string> {
  const file = `${await tempDir(cleanup)}/haproxy.cfg`;
  await writeFile(
    file,
    `global
  maxconn 400
listen safefile
  bind ${ADDRESS}
  mode tcp
  balance first
  option redispatch 1
  timeout connect 1s
  timeout check 2s
  timeout client 1h
  timeout server 1h
  option tcp-check
  tcp-check send-binary ${HEALTH_CHECK.toString("hex")}
  tcp-check expect binary ${SERVING}
${replicas.map((address, at) => `  server replica-${at} ${address} check inter 1s fall 2 rise 1\n`).join("")}`,
  );
  await startDaemon(cleanup, ADDRESS, "haproxy", ["-db", "-f", file]);
  return ADDRESS;
}
