import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { Authority } from "../../support/authority.js";
import type { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { giveToOrdinaryUser, ORDINARY_USER } from "../../support/ordinary-user.js";
import { REDIS_RIGHTS, redisServer } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { CONTENT_RULES } from "../service.js";
import { type Credentials, SERVER_NAME } from "./credentials.js";
import type { Host, Network } from "./network.js";

export const PORT = 7420;
export const CONNECTION_AGE_MS = 3_000;

/** Starts three Redis servers, and prepares the hosts of two replicas. */
export async function startSite(cleanup: Cleanup, network: Network, credentials: Credentials) {
  const authority = new Authority(cleanup, "Redis");
  const password = randomBytes(16).toString("hex");
  const redis: string[] = [];
  for (const name of ["redis-a", "redis-b", "redis-c"])
    redis.push(await startRedis(cleanup, await network.add(name), authority, password));
  const hosts = [await network.add("replica-a"), await network.add("replica-b")] as const;
  await network.name(SERVER_NAME, hosts);
  const volume = await tempVolume(cleanup);
  giveToOrdinaryUser(volume);
  const { cert, key } = authority.issue({ subject: "/CN=replica" });
  const config = {
    tlsCertFile: credentials.file("server.pem"),
    tlsKeyFile: credentials.file("server.key"),
    tlsClientCaFile: credentials.file("ca.pem"),
    identityFile: credentials.file("identities.yaml"),
    policyFile: credentials.put("policies.cedar", 'permit (principal in Safefile::Group::"team", action, resource);'),
    contentRulesFile: CONTENT_RULES,
    redisUser: "safefile",
    redisPasswordFile: credentials.put("password", password),
    redisCaFile: authority.ca,
    redisCertFile: cert,
    redisKeyFile: key,
  };
  const start = ({ ip, under }: Host, more: object = {}) =>
    startReplica({
      cleanup,
      volume,
      redis,
      under,
      // The suite is no test file, so its name does not choose the user.
      uid: ORDINARY_USER.uid,
      config: { ...config, ...more },
      env: { SAFEFILE_LISTEN: `${ip}:${PORT}` },
    });
  return { volume, hosts, password, start };
}

/** A server without a plain port, which wants a certificate, a user and a password. Returns its URL. */
async function startRedis(cleanup: Cleanup, { ip, under }: Host, authority: Authority, password: string) {
  const { cert, key } = authority.issue({ subject: "/CN=redis", names: [`IP:${ip}`] });
  const child = spawn(under[0], [...under.slice(1), redisServer(), "-"], { cwd: await tempDir(cleanup) });
  cleanup.defer(() => child.kill("SIGKILL"));
  child.stdin.end(`bind ${ip}
    port 0
    tls-port 6379
    tls-cert-file "${cert}"
    tls-key-file "${key}"
    tls-ca-cert-file "${authority.ca}"
    save ""
    user default off resetpass
    user safefile on >${password} ${REDIS_RIGHTS}\n`);
  return await new Promise<string>((resolve, reject) => {
    let said = "";
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (chunk) => {
        said += chunk;
        if (said.includes("Ready to accept connections")) resolve(`rediss://${ip}:6379`);
      });
    child.once("close", () => reject(new Error(`redis-server has ended:\n${said}`)));
  });
}
