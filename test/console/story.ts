/** A volume with a past: files from three days ago, of which a deployment damaged some yesterday. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { redate } from "../system/old-clock.js";
import type { Served, Site } from "./site.js";

export const DAY_MS = 86_400_000;
export const GATEWAY = "config/gateway.yaml";

export const GOOD = `listen: 0.0.0.0:8443
upstreams:
  - name: payments
    host: payments.prod.example
    timeout: 30s
    retries: 3
  - name: search
    host: search.prod.example
    timeout: 5s
rateLimit:
  perSecond: 2000
  burst: 500
tls:
  minVersion: "1.3"
log:
  level: info
`;
const BAD = GOOD.replace("payments.prod", "payments.staging")
  .replace(/rateLimit.*500\n/s, "")
  .replace("info\n", "debug\n  bodies: true\n");

export async function writePast(cleanup: Cleanup, site: Site): Promise<void> {
  const { replica, ops, ci, deploy } = await site.start(await startRedis({ cleanup }));
  const old = { modifiedTime: new Date(Date.now() - 3 * DAY_MS) };
  await ci.write(GATEWAY, Buffer.from(GOOD.replace("2000", "1000")), old);
  for (const name of ["config/features.json", "docs/runbook.md", "web/index.html", "web/prices.csv", "web/style.css"])
    await ci.write(name, Buffer.from(`good ${name}\n`), old);
  await ops.write(GATEWAY, Buffer.from(GOOD), old);
  await deploy.write("web/index.html", Buffer.from("bad\n"));
  await deploy.write("web/debug.log", Buffer.from("extra\n"));
  for (const name of ["web/prices.csv", "config/features.json"]) await deploy.remove(name);
  await deploy.write(GATEWAY, Buffer.from(BAD), { labels: { release: "2.4.0" } });
  await replica.stop();
  await redate(site.volume, ({ timeMs, identity }) => timeMs - (identity === "token:deploy" ? 1 : 3) * DAY_MS);
}

/** Writes at a changing pace, so that the charts in the pictures have something to show. */
export async function keepBusy(replicas: readonly Served[], minutes: number): Promise<void> {
  for (let step = 0, endMs = Date.now() + minutes * 60_000; Date.now() < endMs; step += 1) {
    const content = Buffer.alloc(8_000, String(step));
    await Promise.all(replicas.map(({ ci }, at) => ci.write(`builds/${step % (5 + at)}.log`, content)));
    await sleep(1_200 + 500 * Math.sin(step / 35) + 300 * Math.sin(step / 13));
  }
}
