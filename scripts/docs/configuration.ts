/** Makes docs/configuration.md from the schema of the settings. */
import assert from "node:assert/strict";
import { z } from "zod";
import { schema } from "../../services/config/config.js";
import type { Page } from "./page.js";

/** The page leads with these, in the order in which an operator meets them. */
const COMMON = [
  ...["volumeRoot", "volumeKind", "listen", "redisUrls", "redisPasswordFile", "redisCaFile", "memoryBytesMax"],
  ...["tlsCertFile", "tlsKeyFile", "tlsClientCaFile", "identityFile", "policyFile", "auditKeepMs", "contentRulesFile"],
  ...["mirrorUrl", "mirrorKeepMs", "packKeyFile", "verifyMs", "alarmPercent"],
  ...["consoleListen", "metricsListen", "healthListen", "webhookUrl", "webhookSecretFile", "logLevel"],
];

const HEAD = "| setting | default | range | |\n|---|---|---|---|";

/** The sections of the other settings. Each begins with the given setting, in the order of the schema. */
const SECTIONS: Readonly<Record<string, string>> = {
  listen: "Addresses and callers",
  audit: "Audit trail",
  callerCallsPerSecondMax: "Limits for each caller",
  volumeName: "The volume",
  redisUrls: "Redis servers",
  inlineBytesMax: "Contents and calls",
  contentRulesFile: "Content rules",
  compactMs: "Compaction and packs",
  verifyMs: "Verification",
  mirrorUrl: "The mirror",
  leaseMs: "Leases and locks",
  redisTimeoutMs: "Redis and the index",
  changesKeptMax: "Watches",
  segmentBytesMax: "Journal, checkpoints and recovery",
  heartbeatMs: "Replicas",
  metricsListen: "Metrics, incidents, the report and the webhook",
  restoresMax: "Restores and captures",
};

const INTRODUCTION = `# Configuration

A replica reads \`safefile.yaml\` in its working directory, or the file that \`SAFEFILE_CONFIG\` names. Environment variables win
over the file. The variable of a setting is its name in capitals: \`SAFEFILE_MIRROR_URL\` for \`mirrorUrl\`. An empty variable counts as
not set. With an unknown name or a value out of its range, the replica does not start, and its message names the setting and the line.

This file, and every file that a setting names, must be in UTF-8, with or without a byte-order mark and with any line ends. A file in another encoding, such as UTF-16 or Windows-1252, is refused.

\`\`\`yaml
volumeRoot: /mnt/shared
redisUrls: [redis://10.0.0.1:6379, redis://10.0.0.2:6379, redis://10.0.0.3:6379]
mirrorUrl: s3://backups/shared
\`\`\`

Names end with their unit: \`Ms\` is milliseconds, \`Bytes\` is bytes. \`Max\` at the end marks a limit.`;

interface Setting {
  readonly minimum?: number;
  readonly maximum?: number;
  readonly enum?: readonly string[];
  readonly description?: string;
}

export function configurationPage(): Page {
  const { properties = {} } = z.toJSONSchema(schema, { io: "input", unrepresentable: "any" });
  const defaults: Readonly<Record<string, unknown>> = schema.parse({});
  const settings = properties as Readonly<Record<string, Setting>>;
  const row = (name: string): string => {
    assert(settings[name], `there is no setting ${name}`);
    return rowOf(name, settings[name], defaults[name]);
  };
  const lines = [
    INTRODUCTION,
    `\n## Common settings\n\nMost operators need only these.\n\n${HEAD}`,
    ...COMMON.map(row),
  ];
  lines.push(
    "\n## All other settings\n\nTheir defaults suit most volumes. Change one when the manual or an incident tells you to.",
  );
  for (const name of Object.keys(settings)) {
    const title = SECTIONS[name];
    if (title) lines.push(`\n### ${title}\n\n${HEAD}`);
    if (!COMMON.includes(name)) lines.push(row(name));
  }
  return { path: "docs/configuration.md", text: lines.join("\n") };
}

function rowOf(name: string, { minimum, maximum, enum: words, description = "" }: Setting, standard: unknown): string {
  const show = (value: number): string => readable(name, value);
  const range = words
    ? words.map((word) => `\`${word}\``).join(", ")
    : minimum === undefined || maximum === undefined
      ? ""
      : `${show(minimum)} to ${show(maximum)}`;
  const shown = typeof standard === "number" ? show(standard) : standard === undefined ? "" : `\`${textOf(standard)}\``;
  return `| \`${name}\` | ${shown} | ${range} | ${description} |`;
}

const textOf = (value: unknown): string => (Array.isArray(value) ? value.join(", ") : String(value));

const UNITS = {
  Ms: [
    [86_400_000, "d"],
    [3_600_000, "h"],
    [60_000, "min"],
    [1_000, "s"],
    [1, "ms"],
  ],
  Bytes: [
    [2 ** 40, "TiB"],
    [2 ** 30, "GiB"],
    [2 ** 20, "MiB"],
    [2 ** 10, "KiB"],
    [1, "B"],
  ],
} as const;

/** The value in the largest unit that gives a whole number. */
function readable(name: string, value: number): string {
  const unit = /(Ms|Bytes)(Max)?$/.exec(name)?.[1] as keyof typeof UNITS | undefined;
  if (value >= Number.MAX_SAFE_INTEGER) return "no limit";
  if (!unit || value === 0) return value.toLocaleString("en");
  const [size, word] = UNITS[unit].find(([each]) => value % each === 0) ?? [1, ""];
  return `${(value / size).toLocaleString("en")} ${word}`;
}
