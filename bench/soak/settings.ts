/** The settings of a run, from the environment. */
export interface Settings {
  readonly minutes: number;
  readonly killSeconds: number;
  readonly seed: number;
  /** How long revisions are kept. Infinite for the default policy, which removes nothing within a day. */
  readonly retentionMs: number;
  /** Of all workers together. Infinite for as many as their pauses allow. */
  readonly callsPerSecond: number;
  /** How often files are changed from outside and captured. Infinite for never. */
  readonly captureMs: number;
  /** How often a snapshot is taken. Infinite for never. */
  readonly snapshotMs: number;
  /** The replicas' `mirrorMs`. Infinite for no mirror. */
  readonly mirrorMs: number;
  /** Turns all guards on, and adds a leader, followers, a rotated log and restores. */
  readonly isProduction: boolean;
}

export const CALLER_LOCKS_MAX = 20;

const PRODUCTION_SETTINGS = {
  SAFEFILE_AUDIT_READS: "true",
  // The verdict reads as fast as it can, and must stay below these rates.
  SAFEFILE_CALLER_CALLS_PER_SECOND_MAX: "5000",
  SAFEFILE_CALLER_BYTES_PER_SECOND_MAX: `${2 ** 29}`,
  SAFEFILE_CALLER_STREAMS_MAX: "64",
  SAFEFILE_CALLER_LOCKS_MAX: `${CALLER_LOCKS_MAX}`,
  // Each rotation and each damage is an incident. Those must not push out the ones that the verdict looks for.
  SAFEFILE_INCIDENTS_MAX: "100000",
  SAFEFILE_INCIDENTS_PER_MINUTE_MAX: "1000",
};

export function settingsFrom(env: NodeJS.ProcessEnv): Settings {
  const { MINUTES, KILL_SECONDS, SEED, RETENTION_MINUTES, RATE, PRODUCTION = "" } = env;
  if (!["", "1"].includes(PRODUCTION)) throw new RangeError(`PRODUCTION must be 1 or unset, and is ${PRODUCTION}`);
  const minutes = positive("MINUTES", MINUTES, 60);
  const killSeconds = positive("KILL_SECONDS", KILL_SECONDS, 60);
  const seed = positive("SEED", SEED, 1 + Math.floor(Math.random() * 1_000_000));
  const retention = positive("RETENTION_MINUTES", RETENTION_MINUTES, Number.POSITIVE_INFINITY);
  if (Number.isFinite(retention) && (retention < 1 || minutes < 3 * retention))
    throw new RangeError("RETENTION_MINUTES must be at least 1, and at most a third of MINUTES");
  const callsPerSecond = positive("RATE", RATE, Number.POSITIVE_INFINITY);
  const periodMs = (name: string): number => {
    const seconds = positive(name, env[name], Number.POSITIVE_INFINITY);
    if (Number.isFinite(seconds) && 4 * seconds > 60 * minutes)
      throw new RangeError(`${name} must be at most a quarter of the run`);
    return Math.round(seconds * 1_000);
  };
  return {
    ...{ minutes, killSeconds, seed, retentionMs: Math.round(retention * 60) * 1_000, callsPerSecond },
    captureMs: periodMs("CAPTURE_SECONDS"),
    snapshotMs: periodMs("SNAPSHOT_SECONDS"),
    mirrorMs: periodMs("MIRROR_SECONDS"),
    isProduction: PRODUCTION === "1",
  };
}

/** In a shorter run, snapshots still make the store grow after the first retention period. */
export const showsGrowth = ({ minutes, retentionMs }: Settings): boolean => minutes * 60_000 >= 4 * retentionMs;

export const hasProtection = ({ captureMs, snapshotMs, mirrorMs }: Settings): boolean =>
  [captureMs, snapshotMs, mirrorMs].some(Number.isFinite);

/**
 * A low rate has fewer workers, and so fewer paths. Retention keeps two revisions of each path, so the store grows
 * until all paths have them.
 */
export const workersOf = ({ callsPerSecond }: Settings): number => 2 * Math.min(8, Math.ceil(callsPerSecond / 8));

export const workerNamesOf = (settings: Settings): string[] =>
  Array.from({ length: workersOf(settings) }, (_, at) => `w${at}`);

/**
 * The settings of the replicas. With a retention, compaction, request ids, the audit trail and the states of the
 * mirror follow its scale.
 */
export function environmentOf({ retentionMs, mirrorMs, isProduction }: Settings): Record<string, string> {
  const mirror = Number.isFinite(mirrorMs) ? { SAFEFILE_MIRROR_MS: `${mirrorMs}` } : undefined;
  const guards = isProduction ? PRODUCTION_SETTINGS : undefined;
  if (!Number.isFinite(retentionMs)) return { ...guards, ...mirror };
  return {
    ...(guards && { ...guards, SAFEFILE_AUDIT_KEEP_MS: `${retentionMs}` }),
    ...(mirror && { ...mirror, SAFEFILE_MIRROR_KEEP_MS: `${retentionMs}` }),
    SAFEFILE_COMPACT_MS: `${retentionMs / 10}`,
    SAFEFILE_REQUEST_ID_KEEP_MS: "60000",
    SAFEFILE_VERIFY_MS: `${retentionMs}`,
  };
}

function positive(name: string, text: string | undefined, otherwise: number): number {
  const value = text === undefined || text === "" ? otherwise : Number(text);
  if (!(value > 0)) throw new RangeError(`${name} must be a number above 0, and is ${text}`);
  return value;
}
