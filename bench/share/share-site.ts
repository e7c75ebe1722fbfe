import { SafefileClient } from "@safefile/client";
import { Closing } from "../../services/storage/recovery/closing.js";
import { startCore } from "../../test/support/core.js";
import { type Replica, startReplica } from "../../test/support/replica.js";
import type { Environment } from "../contender.js";
import { type Safefile, startSafefile } from "../contenders/safefile.js";
import { Served } from "../trees/served.js";

/** A volume with one replica, whose packs can be merged on demand. */
export class ShareSite {
  client: SafefileClient;
  private replica: Replica;

  private constructor(
    private readonly environment: Environment,
    private readonly first: Safefile,
  ) {
    this.client = first.clients[0]!;
    this.replica = first.replicas[0]!;
  }

  static async start(environment: Environment): Promise<ShareSite> {
    return new ShareSite(environment, await startSafefile(environment, 1));
  }

  get served(): Served {
    return new Served(this.first.volume, this.replica);
  }

  /**
   * Merges the packs as far as they fit together, and counts them. No call asks for that, so this
   * process does it while the replica is stopped.
   */
  async merge(): Promise<{ before: number; after: number }> {
    const { volume, redis } = this.first;
    const { cleanup } = this.environment;
    await this.replica.stop();
    const core = await startCore(volume, redis.url, { isUnwrapped: true, config: { compactBytesPerSecond: 0 } });
    const count = async (): Promise<number> => (await core.history.manifests.current()).manifest.packs.length;
    const packs = { before: 0, after: 0 };
    try {
      packs.before = await count();
      await core.history.compact({ mergeAll: true });
      packs.after = await count();
      await core.checkpointer.stop("final");
      await new Closing(core.volume, core.batons).closeOwn(core.incarnation.id);
    } finally {
      await core.close();
    }
    this.replica = await startReplica({ cleanup, volume, redis: [redis.url], env: { SAFEFILE_LOG_LEVEL: "info" } });
    const client = new SafefileClient({ address: this.replica.address });
    cleanup.defer(() => client.close());
    this.client = client;
    return packs;
  }
}
