import { writeFileSync } from "node:fs";
import path from "node:path";
import type { ClientOptions } from "@safefile/client";
import { exportJWK, generateKeyPair, importJWK, type JWK, SignJWT } from "jose";
import { Authority } from "../../test/support/authority.js";
import type { Cleanup } from "../../test/support/cleanup.js";

/** The trees of the programs. No worker keeps an account of their paths. */
export const PROGRAMS = "programs";
export const LEADER = `${PROGRAMS}/leader`;
export const CONF = `${PROGRAMS}/conf`;
export const LOGS = `${PROGRAMS}/logs`;
export const SITE = `${PROGRAMS}/site`;
export const CONTESTED = `${PROGRAMS}/contested`;
export const ERASED = `${PROGRAMS}/customers`;

export const TOKEN_SECONDS = 30;
const TOKEN_RENEW_MS = 10_000;
const ISSUER = "https://issuer.invalid";

/** The least rights of each program, by docs/reference/access.md. */
const RIGHTS = [
  ["leader", LEADER, "lock write"],
  ["publisher", CONF, "write delete"],
  ["follower", CONF, "read"],
  ["logger", LOGS, "write"],
  ["restorer", SITE, "read write delete restore"],
  ["editor", CONTESTED, "read write"],
] as const;

const RULES = [
  { name: "load", paths: ["own", "shared"], sizeBytesMax: 64 * 2 ** 20 },
  { name: "conf", paths: [`${CONF}/*.json`], format: "json", schema: "conf.schema.json" },
  { name: "logs", paths: [`${PROGRAMS}/**/*.log`], format: "utf-8" },
];

/** What a process needs to call the guarded replicas as any subject. */
export interface Keys {
  readonly ca: string;
  readonly signingKey: JWK;
}

/** Writes the files of TLS, identities, policies and content rules. `env` names them to a replica. */
export async function writeGuards(cleanup: Cleanup, directory: string, workers: readonly string[]) {
  const save = (name: string, content: string | object): string => {
    writeFileSync(path.join(directory, name), typeof content === "string" ? content : JSON.stringify(content));
    return path.join(directory, name);
  };
  const { publicKey, privateKey } = await generateKeyPair("ES256", { extractable: true });
  const keys = save("keys.json", { keys: [await exportJWK(publicKey)] });
  const ofWorkers = workers.flatMap((name) =>
    [`own/${name}`, "shared"].map((tree) => [name, tree, "read write delete lock"] as const),
  );
  const policies = [...RIGHTS, ...ofWorkers].map(([subject, tree, rights]) => {
    const actions = rights.split(" ").map((action) => `Safefile::Action::"${action}"`);
    return `permit (${principalOf(subject)}, action in [${actions}], resource in Safefile::Path::"${tree}");`;
  });
  policies.push(`permit (${principalOf("admin")}, action, resource);`);
  save("conf.schema.json", { type: "integer" });
  const authority = new Authority(cleanup);
  const { cert, key } = authority.issueForServer();
  const issuers = [{ name: "soak", issuer: ISSUER, audience: "safefile", keys }];
  const env = {
    SAFEFILE_TLS_CERT_FILE: cert,
    SAFEFILE_TLS_KEY_FILE: key,
    SAFEFILE_IDENTITY_FILE: save("identities.yaml", { issuers }),
    SAFEFILE_POLICY_FILE: save("policies.cedar", policies.join("\n")),
    SAFEFILE_CONTENT_RULES_FILE: save("rules.yaml", { rules: RULES }),
  };
  return { env, keys: { ca: authority.ca, signingKey: await exportJWK(privateKey) } satisfies Keys };
}

const principalOf = (subject: string): string => `principal == Safefile::Identity::"jwt:soak/${subject}"`;

/** The options of a client that calls as `subject`. With a negative life, its tokens have expired. */
export function credentialsOf(keys: Keys | undefined, subject: string, lifeSeconds = TOKEN_SECONDS): ClientOptions {
  if (!keys) return {};
  const sign = async (): Promise<string> =>
    new SignJWT({ sub: subject, iss: ISSUER, aud: "safefile", exp: Math.round(Date.now() / 1_000) + lifeSeconds })
      .setProtectedHeader({ alg: "ES256" })
      .sign(await importJWK(keys.signingKey, "ES256"));
  let last: { readonly token: Promise<string>; readonly madeMs: number } | undefined;
  const token = (isRefused: boolean): Promise<string> => {
    if (!last || isRefused || Date.now() - last.madeMs > TOKEN_RENEW_MS) last = { token: sign(), madeMs: Date.now() };
    return last.token;
  };
  return { ca: keys.ca, serverName: "localhost", token };
}
