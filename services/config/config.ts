/**
 * All settings and limits, each with its default, range and purpose; docs/configuration.md is made from them. They come
 * from `safefile.yaml`, or the file that SAFEFILE_CONFIG names. SAFEFILE_* variables override it: `leaseMs` is
 * SAFEFILE_LEASE_MS.
 */

import { z } from "zod";
import { accessProblems, accessSettings } from "./access.js";
import { callSettings } from "./calls.js";
import { contentSettings } from "./content.js";
import { ConfigError, readConfigFile } from "./file.js";
import { historySettings } from "./history.js";
import { indexSettings } from "./indexing.js";
import { journalSettings } from "./journal.js";
import { lockSettings } from "./locks.js";
import { mirrorSettings } from "./mirror.js";
import { monitoringSettings } from "./monitoring.js";
import { redisProblems, redisSettings } from "./redis.js";
import { replicaSettings } from "./replica.js";
import { restoreSettings } from "./restore.js";
import { type RawSetting, settingProblemOf, unknownName } from "./value.js";
import { isMeantForUs, variableOf } from "./variables.js";
import { verifySettings } from "./verify.js";
import { volumeSettings } from "./volume.js";
import { watchSettings } from "./watches.js";

export { ConfigError } from "./file.js";

export const schema = z.strictObject({
  ...accessSettings,
  ...volumeSettings,
  ...redisSettings,
  ...callSettings,
  ...contentSettings,
  ...historySettings,
  ...verifySettings,
  ...mirrorSettings,
  ...lockSettings,
  ...indexSettings,
  ...watchSettings,
  ...journalSettings,
  ...replicaSettings,
  ...monitoringSettings,
  ...restoreSettings,
});

export type Config = z.infer<typeof schema>;

/** Reads all settings; the environment overrides the file. Throws ConfigError with one line for each problem. */
export function loadConfig(environment: NodeJS.ProcessEnv): Config {
  const keys = Object.keys(schema.shape);
  const byVariable = new Map(keys.map((key) => [variableOf(key), key]));
  const problems: string[] = [];
  const written = new Map<string, RawSetting>();
  for (const [name, setting] of readConfigFile(environment.SAFEFILE_CONFIG?.trim() || undefined)) {
    if (keys.includes(name)) written.set(name, setting);
    else problems.push(unknownName(name, setting.where, keys));
  }
  for (const [variable, text = ""] of Object.entries(environment)) {
    const key = byVariable.get(variable);
    // An empty variable counts as not set: Docker Compose turns an undefined variable into an empty one.
    const value = text.trim();
    if (key && value !== "") written.set(key, { value, where: variable });
    if (!key && (isMeantForUs(variable, text) || byVariable.has(variable.toUpperCase())))
      problems.push(unknownName(variable, undefined, [...byVariable.keys()]));
  }
  const values = Object.fromEntries([...written].map(([key, { value }]) => [key, value]));
  const parsed = schema.safeParse(values);
  for (const issue of parsed.error?.issues ?? []) {
    const key = String(issue.path[0]);
    problems.push(settingProblemOf(key, written.get(key), issue));
  }
  for (const [key, message] of problemsBetween(values))
    problems.push(settingProblemOf(key, written.get(key), { code: "custom", message, path: [key], input: undefined }));
  if (problems.length > 0 || !parsed.success) throw new ConfigError(problems.join("\n"));
  return parsed.data;
}

/**
 * Finds conflicts between settings. Each group of settings is parsed separately, so that an invalid setting elsewhere
 * does not hide a conflict.
 */
function problemsBetween(values: Readonly<Record<string, unknown>>): (readonly [key: string, message: string])[] {
  const access = z.object(accessSettings).safeParse(values);
  const redis = z.object(redisSettings).safeParse(values);
  return [...(access.success ? accessProblems(access.data) : []), ...(redis.success ? redisProblems(redis.data) : [])];
}
