import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import type { IndexConnection } from "./connection.js";

/** Who has used the keys of a volume. */
export interface Users {
  /** Where each incarnation found the volume. Version 0.2.0 does not say. */
  readonly mounts: ReadonlyMap<IncarnationId, string>;
  readonly watermarks: ReadonlyMap<IncarnationId, number>;
}

/** The hash `members`, by which a copy of a volume sees that these keys are not its own (I19). */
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

  async add(incarnation: IncarnationId, mount: string): Promise<void> {
    await this.connection.ask((redis, key) => redis.hset(key("members"), incarnation, mount));
  }

  /** Keeps request ids from expiring beyond `nowMs`, whatever the clock of Redis says. */
  async trust(nowMs: number): Promise<void> {
    await this.connection.ask((redis, key) => redis.hset(key("members"), "time", nowMs));
  }

  async remove(incarnations: readonly IncarnationId[]): Promise<void> {
    if (incarnations.length > 0) await this.connection.ask((redis, key) => redis.hdel(key("members"), ...incarnations));
  }
}
