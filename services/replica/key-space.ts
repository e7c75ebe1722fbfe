import { hash } from "node:crypto";
import type { Config } from "../config/config.js";
import { IndexUnavailableError } from "../errors/index.js";
import type { Index } from "../index/redis/index.js";
import { within } from "../model/async/waiting.js";
import type { IncarnationId } from "../model/operation.js";
import { membersOf } from "../storage/journal/members.js";
import { changeVolumeId, FormatError, openFormat } from "../storage/protocol/format.js";
import { ignoreRefusal, type Volume } from "../volume/volume.js";
import { KeyOwner } from "./key-owner.js";

/**
 * How long the start waits for Redis to check whether another copy of the volume uses the same keys. Recovery must not
 * depend on Redis, so after a timeout the start goes on, and `KeySpace.claim` checks later.
 */
const CONNECT_MS_MAX = 2_000;
/**
 * The most volume ids to try in search of one that is unused in Redis. `nextId` derives each candidate from the
 * previous id and the inode of `.safefile`. File system snapshots preserve that inode, so they all try the same
 * candidates, and the Nth such copy needs N tries.
 */
const IDS_MAX = 10_000;
const ULID_LETTERS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

type OpenIndex = (volumeId: string, onError: (error: Error) => void) => Index;

/**
 * Chooses the volume id, which is part of all the volume's keys in Redis. A copy of a volume begins with the id of the
 * original. If it finds the keys in use by the original, it switches to a new id (I19). The new id is written to
 * `.safefile/format`, so that all replicas use it.
 */
export class KeySpace {
  /** The id that the volume had at the start. */
  readonly formerId: string;
  /** How often `claim` has found Redis without this replica: at the start, and after each loss or move of the keys. */
  registrations = 0;
  private isJudged = false;

  private constructor(
    private readonly volume: Volume,
    private readonly mount: string,
    private readonly owner: KeyOwner,
    public volumeId: string,
  ) {
    this.formerId = volumeId;
  }

  /** Finds an id whose keys are this volume's, before anything is written to Redis. */
  static async open(
    volume: Volume,
    config: Pick<Config, "heartbeatMs" | "recordBytesMax">,
    servers: readonly OpenIndex[],
  ) {
    const stats = await volume.stat(volume.control("."));
    const mount = `${volume.bootId} ${stats?.device} ${stats?.inode}`;
    const space = new KeySpace(volume, mount, new KeyOwner(volume, mount, config), (await openFormat(volume)).volumeId);
    // Ask every Redis server, since the index of another copy may have failed over to any of them.
    const isTaken = async () => (await Promise.all(servers.map((each) => space.isTaken(each)))).includes(true);
    for (let tried = 1; await isTaken(); tried++) {
      if (tried === IDS_MAX) throw new FormatError(`${IDS_MAX} copies of the volume share a Redis; use another Redis`);
      space.volumeId = space.nextId();
    }
    await space.store();
    return space;
  }

  /**
   * Registers `own`, this run of the replica (incarnation), in Redis as a user of the keys. It is called periodically,
   * since Redis may lose the entry. Returns a reason if the replica must restart.
   */
  async claim(index: Index, own: IncarnationId): Promise<string | undefined> {
    const { volumeId } = await openFormat(this.volume);
    if (![this.volumeId, this.formerId].includes(volumeId)) return "another replica has given the volume a new id";
    await this.store();
    const open = await membersOf(this.volume);
    try {
      // Register before checking, so that of two copies that start at once, at least one sees the other.
      if (open.includes(own) && (await index.membership.add(own, this.mount))) this.registrations += 1;
      if (this.isJudged) return undefined;
      if (!(await this.owner.isThisVolume(index, own))) {
        await index.membership.remove([own]);
        this.volumeId = this.nextId();
        await this.store();
        return "another copy of the volume uses its keys in Redis; the next start takes other keys";
      }
      this.isJudged = true;
      if (open.includes(own)) await this.dropClosed(index);
    } catch (error) {
      if (!(error instanceof IndexUnavailableError)) throw error;
    }
    return undefined;
  }

  /**
   * Removes the registrations of ended incarnations from Redis. They were kept until now as evidence of which copy of
   * the volume owns the keys. This incarnation's registration now provides that evidence.
   */
  private async dropClosed(index: Index): Promise<void> {
    const closed = new Set(await this.volume.list(this.volume.control("closed")));
    await index.membership.remove([...(await index.membership.read()).mounts.keys()].filter((id) => closed.has(id)));
  }

  /** Whether another copy of the volume uses the keys. False when Redis does not answer. */
  private async isTaken(openIndex: OpenIndex): Promise<boolean> {
    const failed = Promise.withResolvers<false>();
    const index = openIndex(this.volumeId, () => failed.resolve(false));
    try {
      const connected = Promise.race([failed.promise, index.connected().then(() => true)]);
      return (await within(CONNECT_MS_MAX, connected).catch(() => false)) && !(await this.owner.isThisVolume(index));
    } catch (error) {
      if (!(error instanceof IndexUnavailableError)) throw error;
      return false;
    } finally {
      index.close();
    }
  }

  /** Derives the next id deterministically, so that replicas that start on the same copy at once agree. */
  private nextId(): string {
    const digest = hash("sha256", `${this.volumeId} ${this.mount.split(" ").at(-1)}`, "buffer");
    return this.volumeId.slice(0, 10) + Array.from(digest.subarray(0, 16), (byte) => ULID_LETTERS[byte % 32]).join("");
  }

  /** Writes the new id to `format`. A full or read-only volume is no error: the replica uses the new id anyway. */
  private async store(): Promise<void> {
    if (this.volumeId === this.formerId) return;
    await changeVolumeId(this.volume, this.volumeId).catch(ignoreRefusal);
  }
}
