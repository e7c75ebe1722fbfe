import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parse } from "yaml";
import { codeOf } from "../install/machine.js";
import type { Authority } from "../support/authority.js";
import { type Cleanup, endWithParent } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { freePort } from "../support/redis.js";

const PAGE = "docs/reference/proxies.md";
const POLL_MS = 20;

const NGINX = ["nginx", "/usr/sbin/nginx"].find((program) => spawnSync(program, ["-v"]).status === 0);
export const whyNoNginx = NGINX === undefined && "nginx is not installed";

/** The settings that the manual gives to replicas behind nginx. */
export const REPLICA_SETTINGS: object = parse(codeOf(PAGE, "front: trusted"));
export const MANUAL_SETTINGS = codeOf(PAGE, "upstream safefile");
/** The same server without its limits and timeouts, as people first set it up. */
export const DEFAULT_SETTINGS = MANUAL_SETTINGS.replace(/^ *(client_|send_|grpc_(?!pass)|http2_|keepalive_).*\n/gm, "");
/** The manual's server with nginx's own limit of 128 streams, which AWS's load balancers have, too. */
export const FEW_STREAMS_SETTINGS = MANUAL_SETTINGS.replace(/^ *http2_max_concurrent_streams.*\n/m, "");

/**
 * Starts nginx before the replicas, and returns its address. Only addresses and file names of `settings` are changed.
 */
export async function startNginx(
  cleanup: Cleanup,
  settings: string,
  authority: Authority,
  replicas: readonly string[],
): Promise<string> {
  const directory = await tempDir(cleanup);
  const address = `127.0.0.1:${await freePort()}`;
  const { cert, key } = authority.issueForServer();
  const site = settings
    .replace(/^.*10\.0\.0\.2:7420.*\n/m, "")
    .replace(/^.*10\.0\.0\.1:7420.*\n/m, (line) => replicas.map((each) => line.replace("10.0.0.1:7420", each)).join(""))
    .replace("listen 443 ", `listen ${address} `)
    .replace(/\S+\/server\.pem/, cert)
    .replace(/\S+\/server\.key/, key)
    .replace(/\S+\/ca\.pem/, authority.ca);
  if (!site.includes(address)) throw new Error("the manual has no line `listen 443`");
  const scratch = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  const file = path.join(directory, "nginx.conf");
  const pidFile = path.join(directory, "nginx.pid");
  const main = `daemon off; master_process off; pid ${pidFile}; ${codeOf(PAGE, "worker_connections")}`;
  writeFileSync(file, `${main}\nhttp { access_log off; ${scratch.join(" ")}\n${site}}\n`);
  const child = spawn(NGINX!, ["-p", directory, "-c", file, "-e", "stderr"], { stdio: ["ignore", "ignore", "pipe"] });
  endWithParent(child);
  const closed = once(child, "close");
  cleanup.defer(async () => {
    child.kill("SIGKILL");
    await closed;
  });
  let said = "";
  child.stderr.on("data", (text) => {
    said += text;
  });
  // nginx writes this file once it listens.
  while (!existsSync(pidFile)) {
    if (child.exitCode !== null) throw new Error(`nginx has ended: ${said}`);
    await sleep(POLL_MS);
  }
  return address;
}
