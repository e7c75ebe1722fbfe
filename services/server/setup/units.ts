/** Generates the systemd units that `safefile-server init` writes. */
import type { ReplicaAddresses } from "./addresses.js";
import type { SetupPlan } from "./plan.js";

/** The hardening options of the services, the same as in deploy/systemd/safefile.service. */
const SANDBOX = `NoNewPrivileges=yes
ProtectSystem=full
PrivateTmp=yes
PrivateDevices=yes
ProtectKernelTunables=yes
ProtectKernelModules=yes
ProtectControlGroups=yes
RestrictNamespaces=yes
LockPersonality=yes`;
/**
 * HIDDEN matches the paths that a service with these options cannot see (PrivateTmp). READ_ONLY matches the paths that
 * it cannot write (ProtectSystem).
 */
export const HIDDEN = /^\/(tmp|var\/tmp)(\/|$)/;
export const READ_ONLY = /^\/(usr|etc|boot|efi)(\/|$)/;

const AT_BOOT = "[Install]\nWantedBy=multi-user.target\n";

/** Escapes %, which systemd expands in every field. `line` also escapes $, which it expands in command arguments. */
const plain = (text: string): string => text.replaceAll("%", "%%");
const word = (text: string): string =>
  /^[\w/.:@%+-]+$/.test(text) ? plain(text) : `"${plain(text).replace(/["\\]/g, "\\$&")}"`;
const line = (...words: string[]): string =>
  words.map((each, at) => word(at === 0 ? each : each.replaceAll("$", () => "$$"))).join(" ");

const mounts = (volume: string, history: string | undefined): string =>
  history === undefined ? word(volume) : `${word(volume)} ${word(history)}`;

/**
 * Returns the text of each unit, keyed by the end of its name, such as `redis.service`. `user` runs the replicas and
 * Redis. `owner` runs the certificate renewal, because only that user can read the CA's private key.
 */
export function unitsOf(plan: SetupPlan, user: string, owner: string): Map<string, string> {
  const units = new Map(plan.replicas.map((each, at) => [`${at + 1}.service`, replica(plan, user, at + 1, each)]));
  if (plan.redis) units.set("redis.service", redis(plan, user, plan.redis.program));
  return units
    .set("recover.service", recover(plan, user))
    .set("renew.service", renew(plan, owner))
    .set("renew.timer", RENEW_TIMER);
}

function replica(plan: SetupPlan, user: string, number: number, { listen, metrics }: ReplicaAddresses): string {
  const { layout, volume, history, server, command } = plan;
  const before = ["network-online.target", `${layout.name}-recover.service`];
  if (plan.redis) before.push(`${layout.name}-redis.service`);
  return `[Unit]
Description=Safefile replica ${number}
# Without this, a replica could serve the empty mount point.
RequiresMountsFor=${mounts(volume, history)}
Wants=${before.join(" ")}
After=${before.join(" ")}

[Service]
Type=exec
User=${user}
# For new files and directories without a mode. 0027 closes them to other users, and 0002 lets the group write.
UMask=0022
Environment=SAFEFILE_LISTEN=${listen}
Environment=SAFEFILE_METRICS_LISTEN=${metrics}
Environment=SAFEFILE_HEALTH_LISTEN=unix:/run/%N/health.sock
EnvironmentFile=-${plain(layout.at("environment"))}
ExecStart=${line(...server, "--config", layout.at("settings"))}
# \`systemctl start\` returns when the replica serves. One that needs longer is not stopped for that.
ExecStartPost=-${line(...command, "health", "--wait", "--timeout", "60s")} --address unix:/run/%N/health.sock
Restart=on-failure
RestartSec=1
# A setting cannot be used: another start would fail in the same way.
RestartPreventExitStatus=78
KillMode=mixed
TimeoutStopSec=90
LimitNOFILE=65536
RuntimeDirectory=%N
RuntimeDirectoryMode=0750

${SANDBOX}

${AT_BOOT}`;
}

const redis = ({ layout }: SetupPlan, user: string, program: string): string => `[Unit]
Description=Redis of the Safefile replicas

[Service]
Type=exec
User=${user}
# Under the name redis-server, the program of Debian's redis-tools is a server.
ExecStart=${line(`@${program}`, "redis-server", layout.at("redisSettings"))}
StateDirectory=%N
StateDirectoryMode=0700
WorkingDirectory=/var/lib/%N
Restart=always
RestartSec=1
LimitNOFILE=65536

${SANDBOX}

${AT_BOOT}`;

const recover = ({ layout, volume, history, server }: SetupPlan, user: string): string => `[Unit]
Description=Recover the Safefile volume after a power cut
# An empty mount point would count as nothing to recover.
RequiresMountsFor=${mounts(volume, history)}

[Service]
Type=oneshot
RemainAfterExit=yes
User=${user}
# Keep this equal to the replicas': a recovery makes missing directories, too.
UMask=0022
EnvironmentFile=-${plain(layout.at("environment"))}
ExecStart=${line(...server, "recover", "--config", layout.at("settings"))}
LimitNOFILE=65536
NoNewPrivileges=yes
ProtectSystem=full
`;

const renew = ({ layout, server }: SetupPlan, owner: string): string => `[Unit]
Description=Renew the certificate of the Safefile replicas

[Service]
Type=oneshot
User=${owner}
ExecStart=${line(...server, "renew", layout.directory)}
NoNewPrivileges=yes
`;

const RENEW_TIMER = `[Unit]
Description=Renew the certificate of the Safefile replicas each month

[Timer]
OnCalendar=monthly
Persistent=yes

[Install]
WantedBy=timers.target
`;
