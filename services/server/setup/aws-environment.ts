/**
 * Collects the AWS settings of the shell that runs `safefile-server init`, for the replicas' environment file. The
 * replicas need them to reach a mirror on S3, and do not inherit them, because systemd starts them as another user.
 */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import path from "node:path";
import type { Account } from "./account.js";
import type { SetupPlan } from "./plan.js";
import { HIDDEN } from "./units.js";

const KEYS = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
/** Variables that mark the keys as temporary credentials, which expire within hours. */
const SESSION = ["AWS_SESSION_TOKEN", "AWS_CREDENTIAL_EXPIRATION"];
/**
 * The other variables that tell the S3 client its endpoint and its source of credentials. Their values are copied as
 * they are.
 */
const VALUES = [
  ...["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL_STS", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"],
  ...["AWS_USE_FIPS_ENDPOINT", "AWS_USE_DUALSTACK_ENDPOINT", "AWS_REGION", "AWS_PROFILE"],
  ...["AWS_ROLE_ARN", "AWS_ROLE_SESSION_NAME", "AWS_EC2_METADATA_DISABLED", "AWS_EC2_METADATA_V1_DISABLED"],
  ...["AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"],
];
const FILES = ["AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_WEB_IDENTITY_TOKEN_FILE", "NODE_EXTRA_CA_CERTS"];
/** The files that the client reads in `~/.aws` when these variables are not set. */
const USUAL_FILES: Readonly<Record<string, string>> = {
  AWS_CONFIG_FILE: "config",
  AWS_SHARED_CREDENTIALS_FILE: "credentials",
};
/**
 * Maps a variable that the replicas read to the variable that the AWS CLI uses for the same setting. The CLI's variable
 * is the fallback if the first is not set.
 */
const OTHER_NAMES: Readonly<Record<string, string>> = {
  AWS_REGION: "AWS_DEFAULT_REGION",
  NODE_EXTRA_CA_CERTS: "AWS_CA_BUNDLE",
};
/**
 * The variables that name a proxy for S3. They are always written in upper case, even if the shell has them in lower
 * case. gRPC reads only the lower-case names, so gRPC calls to the replicas do not go through the proxy.
 */
const PROXIES = ["HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"];

export interface AwsEnvironment {
  readonly variables: ReadonlyMap<string, string>;
  /** Lines for the user that list which AWS variables were copied and which were not. They hold no secret. */
  readonly said: readonly string[];
}

export function awsEnvironment(plan: SetupPlan, account: Account, env: NodeJS.ProcessEnv): AwsEnvironment {
  const variables = new Map<string, string>();
  if (plan.mirrorUrl === undefined || plan.mirrorDirectory !== undefined) return { variables, said: [] };
  const file = plan.layout.at("environment");
  const isSession = SESSION.some((name) => env[name]);
  const copied: string[] = [];
  const left = new Set(Object.keys(env).filter((name) => name.startsWith("AWS_") && env[name]));
  for (const name of [...(isSession ? [] : KEYS), ...VALUES, ...FILES]) {
    const source = [name, OTHER_NAMES[name]].find((each) => each && env[each]);
    const value = source ? env[source] : usualFile(name, env);
    if (!value) continue;
    variables.set(name, FILES.includes(name) ? path.resolve(value) : value);
    copied.push(source === name ? name : `${source ?? value} as ${name}`);
    for (const each of [name, OTHER_NAMES[name] ?? name]) if (env[each] === value) left.delete(each);
  }

  for (const name of PROXIES) {
    const source = [name.toLowerCase(), name].find((each) => env[each]);
    if (!source) continue;
    variables.set(name, env[source]!);
    copied.push(source === name ? name : `${source} as ${name}`);
  }

  const warnings: string[] = [];
  const hasKeys = KEYS.every((name) => variables.has(name));
  if (isSession) {
    for (const name of [...KEYS, ...SESSION]) left.delete(name);
    warnings.push("The AWS keys of this shell belong to a session that expires, so they were not copied.");
  }
  if (left.size > 0)
    warnings.push(`Not copied: ${[...left].sort().join(", ")}. Add to ${file} what the replicas need of these.`);
  for (const name of FILES) {
    const named = variables.get(name);
    if (named && (HIDDEN.test(named) || !account.may("read", named)))
      warnings.push(
        `The replicas cannot read ${named}, and go without what it says. Copy what they need of it to a file that ${account.name} can read outside of /tmp and /var/tmp, and set ${name} in ${file} to that.`,
      );
  }
  if (hasKeys && variables.has("AWS_PROFILE"))
    warnings.push(
      `The replicas take their keys from AWS_PROFILE, not from AWS_ACCESS_KEY_ID. Remove one from ${file}.`,
    );
  if (!hasKeys)
    warnings.push(
      `No lasting AWS keys are set. Unless this host has a role, or a profile has them, add them to ${file}.`,
    );
  const said = copied.length > 0 ? [`Copied to ${file}: ${copied.join(", ")}.`] : [];
  return { variables, said: [...said, ...warnings.map((each) => `Warning: ${each}`)] };
}

function usualFile(name: string, env: NodeJS.ProcessEnv): string | undefined {
  const file = USUAL_FILES[name] && path.join(env.HOME || homedir(), ".aws", USUAL_FILES[name]);
  return file && existsSync(file) ? file : undefined;
}
