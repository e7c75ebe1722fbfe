import { Cleanup } from "../../support/cleanup.js";
import { RawClient } from "../../support/raw.js";
import type { Redis } from "../../support/redis.js";
import type { Exit } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { Victim } from "../site.js";
import type { Scenario } from "./scenario.js";
import { Scene } from "./scene.js";

/** Background work is rare, so that a call keeps its number. No lease is kept, so that each change asks Redis. */
const SETTINGS = {
  checkpointMs: 3_600_000,
  compactMs: 3_600_000,
  reportMs: 60_000,
  indexGatherMs: 0,
  leaseMs: 10_000,
  leaseKeepMs: 0,
  volumeLeaseMs: 0,
  batonKeepMs: 0,
};

/** The replica under test, alone on a new volume. It serves one fault after another, until a failed flush ends it. */
export class Subject {
  exit: Exit | undefined;
  /** Whether a call has failed after which I10 allows an exit. */
  mayExit = false;
  private scenes = 0;

  private constructor(
    private readonly cleanup: Cleanup,
    private readonly volume: string,
    readonly victim: Victim,
    private readonly raw: RawClient,
  ) {
    void victim.replica.exited.then((exit) => {
      this.exit = exit;
    });
  }

  static async start(
    outer: Cleanup,
    redis: Redis,
    { hasMirror, settings }: Pick<Scenario<never>, "hasMirror" | "settings">,
  ): Promise<Subject> {
    const cleanup = new Cleanup();
    outer.defer(() => cleanup.end());
    const volume = await tempVolume(cleanup);
    const mirror = hasMirror && { mirrorUrl: `file://${await tempVolume(cleanup)}`, mirrorMs: 3_600_000 };
    const victim = await Victim.start(volume, redis, { ...SETTINGS, ...mirror, ...settings }, "all");
    cleanup.defer(() => victim.end());
    const raw = cleanup.closing(new RawClient(victim.replica.address));
    return new Subject(cleanup, volume, victim, raw);
  }

  newScene(): Scene {
    return new Scene(this.raw, this.volume, `scene-${10_000 + this.scenes++}`);
  }

  end(): Promise<void> {
    return this.cleanup.end();
  }
}
