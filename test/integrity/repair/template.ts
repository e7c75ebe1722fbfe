/** A volume with every kind of file, made once by real replicas. Each case of the matrix begins with a copy of it. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { MutationResult, SafefileClient } from "@safefile/client";
import type { Redis as RedisClient } from "ioredis";
import { contentPackOf, PACKED_BYTES_MAX } from "../../../services/history/packs/content-pack.js";
import { refOf } from "../../../services/history/packs/pack-file.js";
import { Packs } from "../../../services/history/packs/packs.js";
import { PosixVolume } from "../../../services/volume/posix.js";
import { longExcludes } from "../../history/catalog/fixture.js";
import { listOf, noise } from "../../history/packs/fixture.js";
import type { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { redisClient, startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { stored } from "../verify/store.js";
import { clientOf, SETTINGS, Site, storeOf } from "./site.js";

const WAIT_MS = 60_000;
export const PINNED = { path: "thin/pinned", revision: 1 };
export const IN_SNAPSHOT = { path: "old/kept", name: "kept" };
/** A cold path, and a hot one, whose newest fencing tokens no record holds. */
export const LOCKED = ["cold/locked", "hot/locked"] as const;

export interface Revision {
  readonly path: string;
  readonly revision: number;
  readonly operation: string;
  /** Undefined for a deletion. */
  readonly bytes: Buffer | undefined;
  /** The files below `.safefile/` that it needs. */
  readonly files: string[];
}

const copy = (from: string, to: string): void => void execFileSync("cp", ["-a", `${from}/.`, to]);

/** A video gets a content pack. It compresses well, so that copies of the volume stay quick. */
function bytesOf(name: string, seed: number): Buffer {
  if (name.endsWith("video")) return Buffer.alloc(PACKED_BYTES_MAX + 1, noise(seed, 2000));
  return Buffer.from(noise(seed, name.endsWith("large") ? 9000 : 700));
}

export class Template {
  /** All that retention has kept. */
  readonly revisions: Revision[] = [];
  /** The newest fencing token of each of `LOCKED`. */
  readonly tokens = new Map<string, bigint>();
  store = new Map<string, string>();
  private readonly deltaBases = new Map<Revision, Revision>();
  private keys: [key: Buffer, ttlMs: number, value: Buffer][] = [];

  private constructor(
    readonly site: Site,
    private readonly redis: RedisClient,
    private readonly newest: string,
    /** Copies of the volume from earlier times, the later one first. */
    readonly backups: readonly [string, string],
  ) {}

  static async make(cleanup: Cleanup): Promise<Template> {
    const directory = () => tempVolume(cleanup);
    const { url } = await startRedis({ cleanup });
    const redis = redisClient(cleanup, url);
    const backups = [await directory(), await directory()] as const;
    const template = new Template(new Site(await directory(), url), redis, await directory(), backups);
    await template.fill(cleanup, url);
    return template;
  }

  /** Makes the volume what the template is. Redis then has what it had at that time, or nothing. */
  async reset(hasRedis: boolean): Promise<void> {
    const { root } = this.site;
    for (const name of readdirSync(root)) rmSync(path.join(root, name), { recursive: true });
    copy(this.newest, root);
    const commands = this.redis.pipeline().flushall();
    for (const [key, ttlMs, value] of hasRedis ? this.keys : []) commands.restore(key, ttlMs, value);
    await commands.exec();
  }

  private async fill(cleanup: Cleanup, url: string): Promise<void> {
    const { root } = this.site;
    const start = async () => {
      const config = { ...SETTINGS, checkpointMs: 50, reportMs: 100 };
      const replica = await startReplica({ cleanup, volume: root, redis: [url], config });
      const client = clientOf(replica.address);
      cleanup.defer(() => client.close());
      return { replica, client };
    };
    const first = await start();
    await this.fillOld(first.client);
    await first.replica.kill();
    copy(root, this.backups[1]);
    execFileSync("find", [root, "-exec", "touch", "-d", "8 days ago", "{}", "+"]);

    {
      await using served = await new Site(root, url, { compactMs: 300 }).serve();
      await this.fillPacked(served.client);
      await this.fillSecondPack(served.client);
    }
    {
      await using served = await this.site.serve();
      for (const name of ["hot/a", "hot/b", "hot/large", "cold/warmed"]) await this.write(served.client, name);
    }

    const { replica, client } = await start();
    await this.write(client, "hot/a");
    await until(async () => stored(root, `checkpoints/${replica.incarnation}`).length > 0, WAIT_MS);
    replica.signal("SIGSTOP");
    copy(root, this.backups[0]);
    replica.signal("SIGCONT");
    await this.fillHot(client);
    await until(async () => stored(root, `reports/*${replica.incarnation}`).length > 0, WAIT_MS);
    await replica.kill();
    copy(root, this.newest);
    this.store = storeOf(root);
    await this.findFiles();
    // Leases are left out, or each case would wait for them to end.
    for (const key of await this.redis.keysBuffer("*"))
      if ((await this.redis.pttl(key)) === -1) this.keys.push([key, 0, await this.redis.dumpBuffer(key)]);
  }

  /** The policy of `cold` would remove much of what is written there later. */
  private async fillOld(client: SafefileClient): Promise<void> {
    await client.setRetention([{ path: "cold", keepLast: 1 }]);
    for (const name of ["old/a", "old/a", "old/large", "old/kept", "cold/a"]) await this.write(client, name);
    await client.applyRetention();
  }

  private async fillPacked(client: SafefileClient): Promise<void> {
    await client.setRetention([{ path: "thin", keepLast: 1 }], { removePaths: ["cold"] });
    for (let round = 0; round < 4; round++) {
      for (const name of ["cold/a", "cold/large", "cold/warmed", "cold/deleted", "thin/pinned"])
        await this.write(client, name);
      // Before the revision has expired, since retention runs in the background, too.
      if (round === 0) await client.pin(PINNED.path, PINNED.revision);
    }
    this.note("cold/deleted", await client.remove("cold/deleted"), undefined);
    await this.lock(client, LOCKED[0]);
    await client.snapshots.create(IN_SNAPSHOT.path, IN_SNAPSHOT.name, {
      skipCapture: true,
      exclude: longExcludes("x"),
    });
    await client.applyRetention();
    // Retention has removed the second revision.
    this.revisions.splice(
      this.revisions.findIndex((each) => each.path === PINNED.path && each.revision === 2),
      1,
    );
  }

  /** A prune merges all packs, and a replica that works in the background does not. */
  private async fillSecondPack(client: SafefileClient): Promise<void> {
    for (const name of ["cold/a", "cold/video", "cold/video", "cold/late"]) await this.write(client, name);
    await this.append(client, "cold/large");
    await until(async () => stored(this.site.root, "batons/*/*").length === 0, WAIT_MS);
  }

  /** The new revision is stored as a delta against the previous one. */
  private async append(client: SafefileClient, name: string): Promise<void> {
    const deltaBase = this.revisions.findLast((each) => each.path === name) as Revision;
    const { result } = await client.append(name, Buffer.from("more"));
    this.note(name, result, Buffer.concat([deltaBase.bytes as Buffer, Buffer.from("more")]));
    this.deltaBases.set(this.revisions.at(-1) as Revision, deltaBase);
  }

  private async fillHot(client: SafefileClient): Promise<void> {
    for (const name of ["hot/a", "hot/large", "hot/video", "hot/deleted", "old/a"]) await this.write(client, name);
    this.note("hot/deleted", await client.remove("hot/deleted"), undefined);
    await this.append(client, "hot/large");
    await this.lock(client, LOCKED[1]);
    const { operationId: operation } = await this.write(client, "job/a");
    await this.write(client, "job/a");
    const { restore } = await client.startRestore("job", { tree: true, asOf: { operation } });
    await listOf(client.watchRestore(restore?.restoreId ?? ""));
    const { operationId } = await client.getRevision("job/a", 3);
    const restored = this.revisions.find((each) => each.operation === operation) as Revision;
    this.revisions.push({ ...restored, revision: 3, operation: operationId, files: [] });
    await listOf(client.verifyStore());
    await client.locks.break((await client.locks.acquire("broken")).lockId, "to keep its file");
    const { lockId } = await client.locks.acquire("held", { ttlMs: 500_000 });
    await client.locks.renew(lockId, { ttlMs: 600_000 });
    await this.write(client, "hot/b");
    writeFileSync(path.join(this.site.root, "outside"), "made by another program");
  }

  private async lock(client: SafefileClient, name: string): Promise<void> {
    await this.write(client, name);
    for (let round = 0; round < 3; round++) {
      const { lockId, targets } = await client.locks.acquire(name);
      this.tokens.set(name, targets[0]?.fencingToken ?? 0n);
      await client.locks.release(lockId);
    }
  }

  private async write(client: SafefileClient, name: string): Promise<MutationResult> {
    const bytes = bytesOf(name, this.revisions.length + 1);
    const result = await client.write(name, bytes);
    this.note(name, result, bytes);
    return result;
  }

  private note(name: string, { operationId, revision }: MutationResult, bytes: Buffer | undefined): void {
    this.revisions.push({ path: name, revision: Number(revision?.revision), operation: operationId, bytes, files: [] });
  }

  private async findFiles(): Promise<void> {
    const volume = await PosixVolume.open(this.newest, "local", assert.ifError);
    const packs = new Packs(volume);
    const names = [...this.store.keys()];
    for (const name of names.filter((each) => /^history\/packs\/.*[0-9]$/.test(each)))
      for await (const { changes } of packs.paths(await refOf(volume, path.basename(name))))
        for (const { record, body } of changes) {
          const { files } = this.revisions.find(({ operation }) => operation === record.operation) ?? {};
          files?.push(name, ...[contentPackOf(body)?.name ?? []].flat());
        }
    await volume.close();
    for (const { operation, files } of this.revisions.filter((each) => each.files.length === 0)) {
      const [incarnation] = operation.split(".");
      files.push(...names.filter((name) => name.startsWith(`journal/${incarnation}/`)));
      files.push(...names.filter((name) => name.startsWith("objects/") && name.includes(`${operation}.`)));
    }
    for (const [dependent, deltaBase] of this.deltaBases) dependent.files.push(...deltaBase.files);
  }
}
