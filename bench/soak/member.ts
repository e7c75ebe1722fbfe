import { readdir, readFile } from "node:fs/promises";
import { Cleanup } from "../../test/support/cleanup.js";
import { freePort } from "../../test/support/redis.js";
import { type Replica, startReplica } from "../../test/support/replica.js";

export interface MemberOptions {
  readonly cleanup: Cleanup;
  readonly volume: string;
  readonly redis: string;
  readonly env: Readonly<Record<string, string>>;
}

/** A replica's slot in the cluster. After each kill, a new replica starts at the same address. */
export class Member {
  private replica: Replica | undefined;
  /**
   * Everything that the present replica has started. It ends with the replica, or an hour of restarts would pile up.
   */
  private own = new Cleanup();
  private readonly failing = Promise.withResolvers<never>();

  /** The kernel's high-water mark of the resident size, of all replicas in this slot so far. */
  highestBytes = 0;
  /** Rejects when the replica ends without having been killed. */
  readonly failed: Promise<never> = this.failing.promise;

  private constructor(
    readonly name: string,
    readonly address: string,
    private readonly options: MemberOptions,
  ) {
    this.failed.catch(() => undefined);
    options.cleanup.defer(() => this.kill());
  }

  static async start(name: string, options: MemberOptions): Promise<Member> {
    const member = new Member(name, `127.0.0.1:${await freePort()}`, options);
    await member.start();
    return member;
  }

  /** Returns when the replica is ready. */
  async start(): Promise<void> {
    const { volume, redis } = this.options;
    const env = { ...this.options.env, SAFEFILE_LOG_LEVEL: "info", SAFEFILE_LISTEN: this.address };
    const replica = await startReplica({ cleanup: this.own, volume, redis: [redis], env });
    this.replica = replica;
    void replica.exited.then(({ code, signal }) => {
      if (this.replica === replica)
        this.failing.reject(new Error(`${this.name} ended with ${signal ?? code}:\n${replica.logs().slice(-8_192)}`));
    });
  }

  /** Kills the replica like a crash. Returns its log. */
  async kill(): Promise<string> {
    await this.usage();
    const logs = this.logs();
    this.replica = undefined;
    await this.own.end();
    this.own = new Cleanup();
    return logs;
  }

  logs(): string {
    return this.replica?.logs() ?? "";
  }

  /** Undefined while the replica is down. */
  async usage(): Promise<{ readonly residentBytes: number; readonly descriptors: number } | undefined> {
    const pid = this.replica?.pid;
    if (pid === undefined) return undefined;
    try {
      const status = await readFile(`/proc/${pid}/status`, "utf8");
      const descriptors = (await readdir(`/proc/${pid}/fd`)).length;
      const bytesOf = (field: string): number =>
        Number(new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(status)?.[1]) * 1_024;
      this.highestBytes = Math.max(this.highestBytes, bytesOf("VmHWM") || 0);
      return { residentBytes: bytesOf("VmRSS"), descriptors };
    } catch {
      return undefined;
    }
  }
}
