/** The core of a replica, in the test's process and without gRPC, over a volume whose calls a test may replace. */

import type { PackKey } from "../../services/history/packs/keys.js";
import { ExpendableFiles } from "../../services/volume/expendable.js";
import "./fs-faults.js";

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { TestContext } from "node:test";
import { type Config, schema } from "../../services/config/config.js";
import { SafeOperationError } from "../../services/errors/index.js";
import { Index } from "../../services/index/redis/index.js";
import { Leases } from "../../services/locks/leases/leases.js";
import type { Check, Intent, Precondition, Source } from "../../services/model/operation-request.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { Receipt } from "../../services/model/receipt.js";
import { buildEngine } from "../../services/replica/wiring/engine.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import { isAlone } from "../../services/storage/protocol/incarnation.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { thisHost } from "../../services/volume/process.js";
import { threadVolumes } from "../../services/volume/thread/thread.js";
import type { Volume } from "../../services/volume/volume.js";
import type { Observer } from "../../services/write/pipeline/pipeline.js";
import type { Submission } from "../../services/write/pipeline/submission.js";
import { Cleanup } from "./cleanup.js";
import { type Redis, startRedis } from "./redis.js";
import { tempVolume } from "./volume.js";

/** Replacements for calls to the volume. Each gets the real volume as its first argument. */
export type Tamper = {
  [K in keyof Volume]?: Required<Volume>[K] extends (...args: infer A) => infer R
    ? (real: Volume, ...args: A) => R
    : never;
};

export function tampered(real: Volume, tamper: Tamper, bootId = real.bootId): Volume {
  return new Proxy(real, {
    get(target, key) {
      if (key === "bootId") return bootId;
      const own: unknown = Reflect.get(tamper, key);
      if (typeof own === "function") return (...args: unknown[]) => own(real, ...args);
      const value: unknown = Reflect.get(target, key, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

export const ioError = (code: string): Error => Object.assign(new Error(code), { code });

export interface CoreOptions {
  readonly tamper?: Tamper;
  /** Leaves the volume as a replica has it, with the fast path on its thread. No call can be replaced then. */
  readonly isUnwrapped?: true;
  /** Lets jobs run on the volume's threads, as in a replica. `tamper` does not see their calls. */
  readonly hasThread?: true;
  /** The boot id that the core sees instead of the host's. */
  readonly bootId?: string;
  /** How long an incarnation must be silent before it counts as dead. */
  readonly deadMs?: number;
  /** Settings that differ from the defaults. */
  readonly config?: Partial<Config>;
  /** The Redis of its index, if it is not the world's. */
  readonly indexUrl?: string;
  /** Whether it shares what it knows of the time with other cores, as replicas do. */
  readonly notesTime?: true;
  readonly packKeys?: readonly PackKey[];
  /** Lets contents of a few kilobytes get content packs. */
  readonly packedBytesMax?: number;
  /** Its lock server, if it is not the world's. */
  readonly lockUrl?: string;
}

const NO_PRECONDITION: Precondition = { etag: undefined, ifRevision: undefined };
const NEVER = new AbortController().signal;

/** The fields of a submission that most tests do not care about. */
export const USUAL: Omit<Submission, "intents"> = {
  requestId: "",
  identity: "",
  validateOnly: false,
  lockWaitMs: 60_000,
  priority: 0,
  labels: {},
  traceId: "",
  signal: NEVER,
};

/** A change that writes one file. */
export function toWrite(path: string, content: string | Buffer, precondition: Partial<Precondition> = {}): Intent {
  const bytes = Buffer.from(content as string);
  const source = { from: "bytes" as const, bytes, sha256: createHash("sha256").update(bytes).digest() };
  const plain = { path: path as FilePath, kind: "WRITE" as const, mode: undefined };
  return { ...plain, source, precondition: { ...NO_PRECONDITION, ...precondition } };
}
export const toLink = (path: string, target: string): Intent => ({
  ...toWrite(path, ""),
  source: { from: "link", target: Buffer.from(target) },
});
export const toAppend = (path: string, tail: string | Buffer): Intent => ({
  ...toWrite(path, ""),
  kind: "APPEND",
  source: { from: "append", bytes: Buffer.from(tail as string) },
});
export const toMake = (path: string, mode?: number): Intent => ({ ...toRemove(path), kind: "MAKE_DIRECTORY", mode });
export const toRemove = (path: string, kind: "DELETE" | "REMOVE_DIRECTORY" = "DELETE"): Intent => ({
  path: path as FilePath,
  kind,
  mode: undefined,
  source: undefined,
  precondition: NO_PRECONDITION,
});

export type Core = Awaited<ReturnType<typeof startCore>>;

export async function startCore(root: string, redisUrl: string, options: CoreOptions) {
  const { deadMs = 600_000 } = options;
  const config: Config = {
    ...schema.parse({}),
    incarnationDeadMs: deadMs,
    journalGrowBytes: 256 * 1024,
    ...options.config,
  };
  /** The errors of failed flushes or closes, after which a real replica would exit. */
  const left: unknown[] = [];
  /** Errors that were only logged. */
  const logged: unknown[] = [];
  const leave = (error: unknown): unknown => left.push(error);
  const log = (error: unknown): unknown => logged.push(error);
  const real = await PosixVolume.open(root, config.volumeKind === "network" ? "network" : "local", leave);
  const volume = options.isUnwrapped ? real : tampered(real, options.tamper ?? {}, options.bootId);
  const onThread = options.hasThread && threadVolumes.get(real);
  if (onThread) threadVolumes.set(volume, onThread);
  const { volumeId } = await openFormat(volume);
  const limits = { ...config, commandTimeoutMs: 5000 };
  const index = new Index(options.indexUrl ?? redisUrl, volumeId, limits, log);
  const leases = new Leases(
    [options.lockUrl ?? redisUrl],
    volumeId,
    { ...config, leaseMs: 5000, commandTimeoutMs: 1000, wakeUpMsMax: 50 },
    { isNothingGranted: () => isAlone(volume, leases.incarnation), restore: async () => undefined },
    log,
  );
  const observer: Observer = { stage: (_stage, _operation, call) => call() };
  const reported = {
    leave,
    warn: (_what: string, error: unknown) => log(error),
    stuck: (_dead: string, error: unknown) => log(error),
    barrierHeld: (error: unknown) => void (error && log(error)),
  };
  const host = thisHost(volume.bootId);
  const timeNotes = options.notesTime && new ExpendableFiles(volume, "clock");
  const outside = {
    volume,
    host,
    index,
    leases,
    observer,
    timeNotes,
    packs: { keys: options.packKeys, packedBytesMax: options.packedBytesMax },
  };
  const engine = await buildEngine(outside, config, reported).catch(async (error: unknown) => {
    leases.close();
    index.close();
    await real.close();
    throw error;
  });
  const { submit, announcer, rebuild, writer } = engine;
  await index.connected();
  await leases.voting();
  await rebuild.runIfMissing();

  const changeAll = async (intents: readonly Intent[], requestId = "", checks: readonly Check[] = []) => {
    const wanted = {
      ...USUAL,
      lockWaitMs: 5000,
      linkRights: { mayAdminister: () => true, mayReadAll: () => true, demandTree: () => undefined },
    };
    return (await submit({ ...wanted, intents, checks, requestId })).receipt;
  };
  const change = (intent: Intent, requestId: string): Promise<Receipt> => changeAll([intent], requestId);
  const write = (
    path: string,
    content: string | Buffer,
    requestId = "",
    precondition: Partial<Precondition> = {},
    upload?: Source,
  ) => {
    const intent = toWrite(path, content, precondition);
    return change({ ...intent, source: upload ?? intent.source }, requestId);
  };
  const remove = (path: string, requestId = "") => change(toRemove(path), requestId);
  /** Waits until Redis knows everything that was committed so far. */
  const announced = () => announcer.drained(AbortSignal.timeout(5000));
  const close = async (): Promise<void> => {
    await engine.batons.kept.passAllOn();
    await announced();
    leases.close();
    index.close();
    await writer.close();
    await real.close();
  };
  return { ...engine, volumeId, changeAll, write, remove, announced, close, left, logged };
}

/** One volume and one Redis, which several cores share. */
export class World {
  constructor(
    readonly cleanup: Cleanup,
    readonly root: string,
    readonly redis: Redis,
  ) {}

  static async start(t: TestContext): Promise<World> {
    return await World.within(Cleanup.of(t));
  }

  static async within(cleanup: Cleanup): Promise<World> {
    return new World(cleanup, await tempVolume(cleanup), await startRedis({ cleanup }));
  }

  /** The same world with another directory, such as a copy of the volume. */
  on(root: string): World {
    return new World(this.cleanup, root, this.redis);
  }

  async core(options: CoreOptions = {}): Promise<Core> {
    return this.cleanup.closing(await startCore(this.root, this.redis.url, options));
  }
}

/** The error of a refused change. Fails when the change succeeds or throws an error outside the catalogue. */
export async function refusal(change: Promise<Receipt>): Promise<SafeOperationError> {
  const failure: unknown = await change.then(
    ({ operation }) => assert.fail(`${operation} was acknowledged`),
    (error: unknown) => error,
  );
  assert(failure instanceof SafeOperationError, `not an error of the catalogue: ${String(failure)}`);
  return failure;
}
