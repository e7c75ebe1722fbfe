/** Generates the contents of the configuration files that `safefile-server init` writes. */
import { hash } from "node:crypto";
import { stringify } from "yaml";
import { hostAndPortOf } from "../../config/address.js";
import { addressOf, localAddressOf } from "./addresses.js";
import type { SetupPlan } from "./plan.js";

const REDIS_USER = "safefile";
/** The Redis ACL rules that docs/reference/redis.md recommends. */
const REDIS_RIGHTS =
  "~safefile:* resetchannels &safefile:* -@all +@read +@write +@pubsub +@connection -@dangerous +eval +evalsha +info +time";

const yaml = (value: object): string => stringify(value, { lineWidth: 0 });

export const settingsText = ({ layout, volume, history, mirrorUrl, redis, redisUrls }: SetupPlan): string =>
  `# The settings of all replicas. Each one's addresses are in its unit. Restart the replicas after a change.\n${yaml({
    volumeRoot: volume,
    historyRoot: history,
    mirrorUrl,
    tlsCertFile: layout.at("certificate"),
    tlsKeyFile: layout.at("key"),
    identityFile: layout.at("identities"),
    policyFile: layout.at("policies"),
    redisUrls,
    ...(redis && { redisUser: REDIS_USER, redisPasswordFile: layout.at("redisPassword") }),
  })}`;

export const identitiesText = (adminToken: string): string =>
  `# Who may call. \`safefile token\` edits this file, and replicas read a change within 10 seconds.
tokens:
  - { name: admin, sha256: "${hash("sha256", adminToken)}", groups: [ admins ] }
`;

export const POLICIES = `// What no rule permits is denied, so a token without a group may do nothing.
// Try a change with \`safefile policy check\`. Replicas read it within 10 seconds.

@id("admins")
permit (principal in Safefile::Group::"admins", action, resource);

@id("readers")
permit (principal in Safefile::Group::"readers", action == Safefile::Action::"read", resource);

// All but \`administer\`: writers cannot purge history, change retention or read the audit trail.
@id("writers")
permit (
  principal in Safefile::Group::"writers",
  action in [
    Safefile::Action::"read", Safefile::Action::"write", Safefile::Action::"delete",
    Safefile::Action::"restore", Safefile::Action::"lock"
  ],
  resource
);

// A service that needs only one tree gets a token without a group, and a rule like this:
// @id("web") permit (principal == Safefile::Identity::"token:web", action == Safefile::Action::"read", resource in Safefile::Path::"www");
`;

export const redisText = (port: number, password: string): string =>
  `# The Redis of these replicas. Its files are in the working directory of its unit, and need no backup.
bind 127.0.0.1
port ${port}
appendonly yes
appendfsync always
save ""
maxmemory-policy noeviction
hash-max-ziplist-value 128
# Nobody can log in as this user. Redis reads its files back with that user's rights, and drops what they do not allow.
user default off resetpass ~* &* +@all
user ${REDIS_USER} on #${hash("sha256", password)} ${REDIS_RIGHTS}
`;

export function profileText({ replicas, hosts: [host] }: SetupPlan): string {
  const profile = (addresses: readonly string[]) => ({ addresses, ca: "ca.pem", tokenFile: "admin.token" });
  const local = profile(replicas.map(({ listen }) => localAddressOf(listen)));
  const remote = profile(replicas.map(({ listen }) => addressOf(host, hostAndPortOf(listen).port)));
  return `# On another machine, copy this folder to ~/.config/safefile, and choose the profile remote.\n${yaml({
    profile: "local",
    profiles: { local, remote },
  })}`;
}

export const environmentText = (variables: ReadonlyMap<string, string>): string =>
  `# Variables of the replicas, such as AWS_* and OTEL_*. Restart the replicas after a change.\n${[...variables]
    .map(([name, value]) => `${name}="${value.replace(/["\\`$]/g, "\\$&")}"\n`)
    .join("")}`;
