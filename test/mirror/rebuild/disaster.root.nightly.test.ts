/**
 * Loses a volume again and again (I22). Callers change it through two replicas, the shipper is killed or frozen at a
 * step, and the volume is deleted beneath the replicas. Each rebuild is compared with what the callers did, and served
 * next.
 *
 * SAFEFILE_TEST_DISASTERS sets how many losses each store sees, and SAFEFILE_TEST_DISASTER_MS the longest time from the
 * fault to the loss.
 */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { describe, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { SafefileClient, SafefileError } from "@safefile/client";
import { rebuild } from "../../../services/mirror/rebuild/rebuild.js";
import { RebuildReport } from "../../../services/mirror/rebuild/report.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { type Replica, runReplicasAsRoot, startReplica } from "../../support/replica.js";
import { FIRST_SEED } from "../../support/seed.js";
import { tempVolume } from "../../support/volume.js";
import { startProxy } from "../proxy.js";
import { startS3, whyNoS3 } from "../s3.js";
import { Caller } from "./caller.js";

// The rebuild runs in this process, so root owns each new volume and mirror.
runReplicasAsRoot();

const DISASTERS = Number(process.env.SAFEFILE_TEST_DISASTERS ?? 1);
const AFTER_MS_MAX = Number(process.env.SAFEFILE_TEST_DISASTER_MS ?? 1_500);
const MIRROR_MS = 10_000;
/**
 * Only a run that outlasts `mirrorMs` can show the lag. It needs a quiet machine, where a short timeout does no harm.
 */
const JUDGES_LAG = AFTER_MS_MAX > MIRROR_MS;
const DEAD_MS = JUDGES_LAG ? 3_000 : 30_000;
/** For the retries that the proxy causes. */
const TRANSFER_MS = 3_000;
const CONFIG = { mirrorMs: MIRROR_MS, heartbeatMs: 250, incarnationDeadMs: DEAD_MS, leaseMs: 2_000, audit: "on" };
const CALLERS = 3;
const WAIT_MS = 120_000;

const STEPS = ["begin", "pack", "table", "state", "audit", "delete"] as const;
type Step = (typeof STEPS)[number];

/** Makes a new mirror for each life of the volume. */
type Mirrors = (life: number, cleanup: Cleanup, onStep: (step: Step) => void) => Promise<Mirror>;
interface Mirror {
  readonly url: string;
  readonly env?: Readonly<Record<string, string>>;
}

const stepOfPut = (key: string): Step =>
  key.includes("manifests/") ? "state" : key.includes("audit/") ? "audit" : key.endsWith(".heads") ? "table" : "pack";

/** A step shows right after its change of the directory. "begin" is a draft. */
const inDirectory = (base: string): Mirrors =>
  async function open(life, cleanup, onStep) {
    const root = path.join(base, `mirror-${life}`);
    for (const name of ["drafts", "packs", "manifests"]) {
      fs.mkdirSync(path.join(root, name), { recursive: true });
      const watcher = fs.watch(path.join(root, name), (_event, leaf) => {
        const key = `${name}/${leaf}`;
        const isThere = fs.existsSync(path.join(root, key));
        if (name !== "drafts") onStep(isThere ? stepOfPut(key) : "delete");
        else if (isThere) onStep("begin");
      });
      cleanup.defer(() => watcher.close());
    }
    fs.mkdirSync(path.join(root, "audit"));
    const watcher = fs.watch(path.join(root, "audit"), { recursive: true }, () => onStep("audit"));
    watcher.on("error", () => undefined);
    cleanup.defer(() => watcher.close());
    return { url: pathToFileURL(root).href };
  };

/** A step shows when its request arrives. "begin" is a listing. The rebuild meets the same faults as the shipper. */
async function inS3(cleanup: Cleanup): Promise<Mirrors> {
  const s3 = await startS3(cleanup);
  return async (life, own, onStep) => {
    const proxy = await startProxy(own, s3.endpoint);
    Object.assign(proxy.faults, { drop: 0.03, lose: 0.02, delay: 0.1, refuse: 0.05, cut: 0.03 });
    proxy.onRequest = ({ method, key }) =>
      void onStep(method === "PUT" ? stepOfPut(key) : method === "GET" ? "begin" : "delete");
    return { url: s3.urlOf(`life-${life}`, proxy.url), env: s3.env };
  };
}

class Disasters {
  private readonly callers = Array.from({ length: CALLERS }, (_, at) => new Caller(`caller-${at}`));
  /** For each loss: how long ago the oldest lost change was acknowledged. */
  readonly lagsMs: number[] = [];
  /** Why a wait for the mirror last failed. */
  lastFailure = "none";

  constructor(
    private readonly volume: string,
    private readonly redisUrl: string,
    private readonly mirrors: Mirrors,
  ) {}

  get changes(): number {
    return this.callers.reduce((sum, { changes }) => sum + changes, 0);
  }

  private readonly failsAsCall = (error: unknown): false => {
    if (!(error instanceof SafefileError) || error.reason === "INTERNAL") throw error;
    this.lastFailure = error.message;
    return false;
  };

  async live(life: number, step: Step, fault: "SIGKILL" | "SIGSTOP", cleanup: Cleanup): Promise<void> {
    const { volume, callers, failsAsCall } = this;
    let onStep = (_step: Step): void => undefined;
    const { url, env } = await this.mirrors(life, cleanup, (each) => onStep(each));
    const options = {
      cleanup,
      volume,
      redis: [this.redisUrl],
      config: { ...CONFIG, mirrorUrl: url },
      ...(env && { env }),
    };
    const replicas = await Promise.all([startReplica(options), startReplica(options)]);
    const clients = replicas.map(
      ({ address }) => new SafefileClient({ address, retry: { attemptsMax: 1 }, deadlineMs: DEAD_MS }),
    );
    cleanup.defer(() => clients.map((client) => client.close()));
    const [shipper] = replicas;
    const [atShipper] = clients as [SafefileClient];
    const stopping = new AbortController();
    cleanup.defer(() => stopping.abort());
    const load = Promise.all(callers.map((caller) => caller.run(clients, stopping.signal)));
    load.catch(() => undefined);

    // A caller that waits for the mirror makes its replica the shipper.
    let promisedMs = 0;
    const ships = async (prunes: boolean, signal?: AbortSignal): Promise<boolean> => {
      const before = this.changes;
      const calling = { deadlineMs: WAIT_MS, ...(signal && { signal }) };
      await until(() => this.changes > before || signal?.aborted === true, WAIT_MS);
      const askedMs = Date.now();
      await (prunes ? atShipper.pruneMirror(calling) : atShipper.waitForMirror(calling));
      promisedMs = askedMs;
      return true;
    };
    await until(() => ships(false).catch(failsAsCall), WAIT_MS);
    const struck = new AbortController();
    onStep = (each) => {
      if (each !== step || struck.signal.aborted) return;
      shipper.signal(fault);
      struck.abort();
    };
    await until(async () => {
      await ships(step === "delete", struck.signal).catch(
        (error: unknown) => struck.signal.aborted || failsAsCall(error),
      );
      return struck.signal.aborted;
    }, WAIT_MS);

    const afterMs = Math.random() * AFTER_MS_MAX;
    const wakesMs = Math.random() * afterMs;
    await sleep(wakesMs);
    if (fault === "SIGSTOP") shipper.signal("SIGCONT");
    await sleep(afterMs - wakesMs);
    stopping.abort();
    const lostMs = Date.now();
    await this.destroy(replicas);
    await load;
    await this.bringBack(url, promisedMs, lostMs);
  }

  /** The replicas go on while the volume vanishes, so they may ship what they make of half of it. */
  private async destroy(replicas: readonly Replica[]): Promise<void> {
    await once(spawn("rm", ["-rf", this.volume], { stdio: "ignore" }), "exit");
    await Promise.all(replicas.map((replica) => replica.kill()));
    fs.rmSync(this.volume, { recursive: true, force: true });
  }

  private async bringBack(from: string, promisedMs: number, lostMs: number): Promise<void> {
    const lines: string[] = [];
    const report = new RebuildReport((line) => lines.push(line));
    const settings = { directory: this.volume, volumeKind: "auto", keys: [] } as const;
    // As an operator would, when the store has failed more often than its client repeats a request.
    const rebuilt = await rebuild(settings, { from }, report).catch((error: Error) => {
      if (error.name !== "MirrorStoreError") throw error;
      return rebuild(settings, { from }, report);
    });
    // A state that was made of half of the volume is passed over.
    const losses = lines.filter((line) => /^lost: (?!the changes after)/.test(line));
    assert.deepEqual(losses, []);
    const found = this.callers.map((caller) => caller.resumeFrom(this.volume));
    const firstLostMs = Math.min(...found.map((each) => each.lostMs));
    const lastBegunMs = Math.max(...found.map((each) => each.begunMs));
    assert.ok(lastBegunMs <= firstLostMs, "it has a change, and lacks one that was acknowledged before that began");
    assert.ok(firstLostMs >= promisedMs, "it lacks a change that was acknowledged before a wait for the mirror");
    assert.ok(firstLostMs >= rebuilt.timeMs, "it lacks a change from before the time that it names");
    const lagMs = Math.max(0, lostMs - firstLostMs);
    this.lagsMs.push(lagMs);
    if (JUDGES_LAG) assert.ok(lagMs <= MIRROR_MS + DEAD_MS + TRANSFER_MS, `it lacks the changes of ${lagMs} ms`);
  }
}

async function suffer(t: TestContext, mirrorsIn: (cleanup: Cleanup, base: string) => Promise<Mirrors>): Promise<void> {
  const cleanup = Cleanup.of(t);
  const [base, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const volume = path.join(base, "volume");
  fs.mkdirSync(volume);
  const disasters = new Disasters(volume, redis.url, await mirrorsIn(cleanup, base));
  const first = FIRST_SEED;
  for (let life = first; life < first + DISASTERS; life++) {
    // Twelve lives have each step with each fault.
    const step = STEPS[life % STEPS.length]!;
    const isKill = (life + Math.floor(life / STEPS.length)) % 2 === 1;
    const own = new Cleanup();
    await disasters
      .live(life, step, isKill ? "SIGKILL" : "SIGSTOP", own)
      .catch((cause: unknown) =>
        Promise.reject(
          new Error(
            `${isKill ? "killed" : "frozen"} at "${step}": ${cause}; the last failure of a wait: ${disasters.lastFailure}`,
            { cause },
          ),
        ),
      )
      .finally(() => own.end());
  }
  assert.ok(disasters.changes >= DISASTERS, "each life has left changes");
  const lags = disasters.lagsMs.map((ms) => (ms / 1000).toFixed(1)).join(" ");
  t.diagnostic(`${DISASTERS} losses, ${disasters.changes} changes kept; seconds of changes lost: ${lags}`);
}

// The long run mostly waits.
describe("I22: a deleted volume comes back as a state that existed", { concurrency: JUDGES_LAG }, () => {
  test("from a directory", (t) => suffer(t, async (_cleanup, base) => inDirectory(base)));
  test("from S3, behind a proxy that drops, delays and refuses", { skip: whyNoS3() }, (t) => suffer(t, inS3));
});
