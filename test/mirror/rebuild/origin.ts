/** A mirrored volume whose replicas and rebuilds run in the test's process. */
import { randomBytes } from "node:crypto";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { pathToFileURL } from "node:url";
import type { SafefileClient } from "@safefile/client";
import type { Config } from "../../../services/config/config.js";
import { type RebuildSettings, type RebuiltVolume, rebuild } from "../../../services/mirror/rebuild/rebuild.js";
import { RebuildReport } from "../../../services/mirror/rebuild/report.js";
import type { RebuildRequest } from "../../../services/mirror/rebuild/request.js";
import { readPackKeys } from "../../../services/replica/pack-keys.js";
import { type Served, Site } from "../../integrity/repair/site.js";
import type { Cleanup } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";
import { tempVolume } from "../../support/volume.js";

/** After the first round, only `mirrored` makes states. */
const DAY_MS = 86_400_000;
const WAIT_MS = 120_000;
/** No replica of these tests dies, so none has to be noticed soon. */
const PATIENT = { leaseMs: 10_000, incarnationDeadMs: 60_000 };

export async function mirrored(client: SafefileClient): Promise<void> {
  await client.waitForMirror({ deadlineMs: WAIT_MS });
}

export interface Outcome extends RebuiltVolume {
  readonly root: string;
  readonly lines: readonly string[];
  readonly losses: readonly string[];
}

export class Origin {
  private directories = 0;

  private constructor(
    private readonly base: string,
    readonly root: string,
    readonly mirror: string,
    private readonly redisUrl: string,
    readonly packKeyFile: string | undefined,
  ) {}

  static async make(cleanup: Cleanup, { isEncrypted = false } = {}): Promise<Origin> {
    const base = await tempVolume(cleanup);
    const root = await tempVolume(cleanup);
    const mirror = await tempVolume(cleanup);
    const keyFile = isEncrypted ? path.join(base, "key") : undefined;
    if (keyFile) await writeFile(keyFile, randomBytes(32).toString("hex"), { mode: 0o600 });
    return new Origin(base, root, mirror, (await startRedis({ cleanup })).url, keyFile);
  }

  get url(): string {
    return pathToFileURL(this.mirror).href;
  }

  /** The name of a directory that does not exist yet. */
  newName(): string {
    return path.join(this.base, `new-${++this.directories}`);
  }

  /** Serves the mirrored volume, or a rebuilt one with the same Redis and no mirror. */
  serve(root = this.root, more: Partial<Config> = {}): Promise<Served> {
    return this.site(root, more).serve();
  }

  site(root = this.root, more: Partial<Config> = {}): Site {
    const mirror = root === this.root && { mirrorUrl: this.url, mirrorMs: DAY_MS };
    return new Site(root, this.redisUrl, { ...PATIENT, packKeyFile: this.packKeyFile, ...mirror, ...more });
  }

  async rebuild(
    request: Partial<RebuildRequest> = {},
    { directory = this.newName(), ...more }: Partial<RebuildSettings> = {},
    Report = RebuildReport,
  ): Promise<Outcome> {
    const lines: string[] = [];
    const settings = { directory, volumeKind: "auto" as const, keys: await readPackKeys(this), ...more };
    const rebuilt = await rebuild(settings, { from: this.url, ...request }, new Report((line) => lines.push(line)));
    return { ...rebuilt, root: directory, lines, losses: lines.filter((line) => line.startsWith("lost: ")) };
  }
}

/** What `safefile verify` and `safefile status` find. */
export async function findingsOf(client: SafefileClient): Promise<string[]> {
  const found: string[] = [];
  for await (const { event } of client.verifyStore({ dryRun: true }))
    if (event.case === "finding") found.push(`${event.value.path}: ${event.value.message}`);
  return found;
}

/** The paths that `safefile status` lists. */
export async function differing(client: SafefileClient): Promise<string[]> {
  const found: string[] = [];
  for await (const { event } of client.captures.status(""))
    if (event.case === "entry" || event.case === "problem") found.push(event.value.path);
  return found.sort();
}
