import { hash } from "node:crypto";
import type { Config } from "../config/config.js";
import { IndexUnavailableError } from "../errors/index.js";
import type { Index } from "../index/redis/index.js";
import type { IncarnationId } from "../model/operation.js";
import { within } from "../model/waiting.js";
import { membersOf } from "../storage/journal/members.js";
import { changeVolumeId, FormatError, openFormat } from "../storage/protocol/format.js";
import { ignoreRefusal, type Volume } from "../volume/volume.js";
import { KeyOwner } from "./key-owner.js";

/** The recovery of a volume does not wait for Redis. A replica that has not reached it by then looks later. */
const CONNECT_MS_MAX = 2_000;
/** Each copy that has the inode of the original, and shares its Redis, takes one more id. */
const IDS_MAX = 10_000;
const ULID_LETTERS = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";

type OpenIndex = (volumeId: string, onError: (error: Error) => void) => Index;

/**
 * The volume id under which a replica uses Redis. A copy of a volume begins with the id of the original, and takes another
 * one when it finds those keys in use (I19). The id stands in `format`, where replicas of all versions read it.
 */
export class KeySpace {
  /** The id that the volume had at the start. */
  readonly formerId: string;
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
    // The index of another copy may have moved to any of the servers.
    const isTaken = async () => (await Promise.all(servers.map((each) => space.isTaken(each)))).includes(true);
    for (let tried = 1; await isTaken(); tried++) {
      if (tried === IDS_MAX) throw new FormatError(`${IDS_MAX} copies of the volume share a Redis; use another Redis`);
      space.volumeId = space.nextId();
    }
    await space.store();
    return space;
  }

  /** Shows in Redis that `own` uses the keys, which Redis may lose. Returns why the replica must start again, if it must. */
  async claim(index: Index, own: IncarnationId): Promise<string | undefined> {
    const { volumeId } = await openFormat(this.volume);
    if (![this.volumeId, this.formerId].includes(volumeId)) return "another replica has given the volume a new id";
    await this.store();
    const open = await membersOf(this.volume);
    try {
      // Before the look, so that of two copies that start at once, one sees the other.
      if (open.includes(own)) await index.membership.add(own, this.mount);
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

  /** This incarnation stands for those that were closed before it. */
  private async dropClosed(index: Index): Promise<void> {
    const closed = new Set(await this.volume.list(this.volume.control("closed")));
    await index.membership.remove([...(await index.membership.read()).mounts.keys()].filter((id) => closed.has(id)));
  }

  /** False also when Redis does not answer. */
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

  /** Not random, so that replicas that start on a copy at once take the same. */
  private nextId(): string {
    const digest = hash("sha256", `${this.volumeId} ${this.mount.split(" ").at(-1)}`, "buffer");
    return this.volumeId.slice(0, 10) + Array.from(digest.subarray(0, 16), (byte) => ULID_LETTERS[byte % 32]).join("");
  }

  /** A full or read-only copy is served under its new id all the same. */
  private async store(): Promise<void> {
    if (this.volumeId === this.formerId) return;
    await changeVolumeId(this.volume, this.volumeId).catch(ignoreRefusal);
  }
}
