import type { Config } from "../../config/config.js";
import { Manifests } from "../../history/manifest/manifests.js";
import { isMigrated, isReadable, type MigrationDependencies, migrate } from "../../migration/migration.js";
import { OldReplicas } from "../../migration/old-replicas.js";
import { FormatError, openFormat } from "../../storage/protocol/format.js";
import { refusalIn } from "../../storage/recovery/unfinished.js";
import { thisHost } from "../../volume/process.js";
import { Reserve } from "../../volume/reserve/reserve.js";
import { fromReserve } from "../../volume/reserve/reserve-use.js";
import type { Volume } from "../../volume/volume.js";
import { readPackKeys } from "../pack-keys.js";
import { OfflinePacking } from "./offline-packing.js";
import { OfflineSession } from "./offline-session.js";

class OldReplicaError extends FormatError {
  constructor(replicas: readonly string[]) {
    super(`Replicas of an earlier release serve the volume, which was not changed. Stop ${replicas.join(", ")} first`);
  }
}

export interface MigrationListener extends Pick<MigrationDependencies, "waiting" | "progress"> {
  warn(what: string, error: unknown): void;
}

/** For a command, which does not wait for old replicas. */
const ON_STDERR: MigrationListener = {
  waiting: (replicas) => {
    throw new OldReplicaError(replicas);
  },
  progress: (step, parts) => void (parts || process.stderr.write(`Migration: ${step}.\n`)),
  warn: (what, error) => void process.stderr.write(`Migration: ${what}: ${String(error)}\n`),
};

/** Gives the migration what it needs of a replica's parts. It may run repeatedly, and remembers who was silent. */
export class VolumeMigration {
  private readonly old: OldReplicas;

  constructor(
    private readonly volume: Volume,
    private readonly config: Config,
  ) {
    this.old = new OldReplicas(volume, thisHost(volume.bootId), config.incarnationDeadMs);
  }

  /** Migrates the volume, unless it has the current format. Throws the error of a full or read-only volume. */
  async run(listener = ON_STDERR): Promise<void> {
    const { config, old } = this;
    if (isMigrated(await openFormat(this.volume))) return;
    const reserve = await Reserve.open(this.volume, config);
    const { volume } = reserve;
    const inSession: MigrationDependencies["inSession"] = (work) =>
      OfflineSession.run(volume, config, async (session) => {
        await session.incarnation.enter();
        const packing = new OfflinePacking(reserve, config, session, listener.warn);
        await work({
          manifests: new Manifests(volume, () => session.incarnation.nextOperation()),
          fence: (incarnation) => packing.fence(incarnation),
          pack: async (dead) => await (await packing.after(dead)).history.pack(),
        });
      });
    const keys = await readPackKeys(config);
    await fromReserve(() => migrate(volume, { ...listener, old, keys, inSession }));
  }

  /** As `run`. But a full or read-only volume stays as it is if it can be read, and the result is then false. */
  async runIfWritable(listener = ON_STDERR): Promise<boolean> {
    try {
      await this.run(listener);
      return true;
    } catch (error) {
      const code = refusalIn(error);
      if (!code) throw error;
      if (await isReadable(this.volume)) return false;
      throw new FormatError(
        `The volume of an earlier release must be migrated, but takes no writes (${code}). Nothing is lost. Free some space, make it writable, or serve a copy`,
        { cause: error },
      );
    }
  }
}
