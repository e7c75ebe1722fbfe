import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import type { IndexConnection } from "./connection.js";

/** The replicas that have used a volume's keys in Redis. */
export interface Users {
  /**
   * For each incarnation (run of a replica), the boot id, device and inode of the `.safefile` directory that it used.
   */
  readonly mounts: ReadonlyMap<IncarnationId, string>;
  readonly watermarks: ReadonlyMap<IncarnationId, number>;
}

/**
 * The Redis hash `members`, which lists the replicas that use a volume id. A copy of a volume has the same id. This
 * list lets a replica on the copy detect that the Redis keys belong to the original (I19).
 */
export class Membership {
  constructor(private readonly connection: IndexConnection) {}

  async read(): Promise<Users> {
    const fieldsOf = async (name: string) =>
      Object.entries(await this.connection.ask((redis, key) => redis.hgetall(key(name)))).filter(
        (field): field is [IncarnationId, string] => isIncarnationId(field[0]),
      );
    const [mounts, watermarks] = await Promise.all([fieldsOf("members"), fieldsOf("watermarks")]);
    return { mounts: new Map(mounts), watermarks: new Map(watermarks.map(([id, mark]) => [id, Number(mark)])) };
  }

  /** Returns whether Redis lacked the entry. */
  async add(incarnation: IncarnationId, mount: string): Promise<boolean> {
    return (await this.connection.ask((redis, key) => redis.hset(key("members"), incarnation, mount))) > 0;
  }

  /**
   * Stores a time that the replica knows to be right. The expiry of request ids never runs ahead of this time, so they
   * do not expire early if the clock of Redis jumps forward.
   */
  async trust(nowMs: number): Promise<void> {
    await this.connection.ask((redis, key) => redis.hset(key("members"), "time", nowMs));
  }

  async remove(incarnations: readonly IncarnationId[]): Promise<void> {
    if (incarnations.length > 0) await this.connection.ask((redis, key) => redis.hdel(key("members"), ...incarnations));
  }
}
