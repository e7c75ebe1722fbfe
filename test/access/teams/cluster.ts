/** Two replicas with all that the security chapter advises, and two teams that each may use only their own tree. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { SafefileClient } from "@safefile/client";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { Authority } from "../../support/authority.js";
import type { Cleanup } from "../../support/cleanup.js";
import { tempDir } from "../../support/cli.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";

const ISSUER = "https://issuer.invalid";
const DASHBOARD_FILES = 1_000;

export interface TeamsCluster {
  readonly reach: { readonly addresses: string[]; readonly ca: string };
  readonly admin: SafefileClient;
  /** A new token. With a negative life it has expired. */
  token(name: "bank" | "lab", lifeSeconds?: number): Promise<string>;
}

export async function startTeamsCluster(cleanup: Cleanup, volume: string): Promise<TeamsCluster> {
  const [directory, redis] = await Promise.all([tempDir(cleanup), startRedis({ cleanup })]);
  const save = (name: string, content: string | object): string => {
    writeFileSync(path.join(directory, name), typeof content === "string" ? content : JSON.stringify(content));
    return path.join(directory, name);
  };
  const { publicKey, privateKey } = await generateKeyPair("ES256");
  const token = (sub: string, lifeSeconds = 3_600) =>
    new SignJWT({ sub, iss: ISSUER, aud: "safefile", exp: Math.round(Date.now() / 1_000) + lifeSeconds })
      .setProtectedHeader({ alg: "ES256" })
      .sign(privateKey);
  const keys = save("keys.json", { keys: [await exportJWK(publicKey)] });
  const actions = ["read", "write", "delete", "restore", "lock"].map((action) => `Safefile::Action::"${action}"`);
  const policies = [
    'permit (principal == Safefile::Identity::"jwt:corp/admin", action, resource);',
    ...["bank", "lab"].map(
      (team) =>
        `permit (principal == Safefile::Identity::"jwt:corp/${team}", action in [${actions}], resource in Safefile::Path::"${team}");`,
    ),
  ];
  const rules = [
    { name: "lab", paths: ["lab/*.yaml"], format: "yaml" },
    { name: "bank", paths: ["bank/**/*.json"], format: "json" },
  ];
  const authority = new Authority(cleanup);
  const { cert, key } = authority.issueForServer();
  const config = {
    ...{ tlsCertFile: cert, tlsKeyFile: key, auditReads: true },
    identityFile: save("identities.yaml", { issuers: [{ name: "corp", issuer: ISSUER, audience: "safefile", keys }] }),
    policyFile: save("policies.cedar", policies.join("\n")),
    contentRulesFile: save("rules.yaml", { rules }),
    packKeyFile: save("pack.key", randomBytes(32).toString("hex")),
    ...{ callerCallsPerSecondMax: 200, callerBytesPerSecondMax: 50 << 20, callerStreamsMax: 64, callerLocksMax: 100 },
  };
  const start = () => startReplica({ cleanup, volume, redis: [redis.url], config });
  const reach = { addresses: [await start(), await start()].map(({ address }) => address), ca: authority.ca };
  const admin = cleanup.closing(new SafefileClient({ ...reach, token: await token("admin") }));
  const files = Array.from({ length: DASHBOARD_FILES }, (_, at) => `lab/status/${at}`);
  await admin.changeTree(files.map((path) => ({ action: "write", path, data: randomBytes(1024) })));
  return { reach, admin, token };
}
