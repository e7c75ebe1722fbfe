/**
 * One of several processes that increment the same counters. Each has its own engine over the same volume, and there
 * are no locks: every lease is granted at once. It takes orders from the process that forked it, and reports each
 * commit.
 */
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { schema } from "../../services/config/config.js";
import { SafeOperationError } from "../../services/errors/index.js";
import { Index } from "../../services/index/redis/index.js";
import type { HeldLease, Leases } from "../../services/locks/leases/leases.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { buildEngine } from "../../services/replica/wiring/engine.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { thisHost } from "../../services/volume/process.js";
import type { Volume } from "../../services/volume/volume.js";
import { freeHold } from "../locks/leases/lease-request.js";
import { contentOf, nameIn } from "./content.js";

/** One in this many calls is delayed, for at most STALL_MS_MAX: longer than the other processes need for a change. */
const STALL_ODDS = 150;
const STALL_MS_MAX = 60;
const SIZE_BYTES = 200;
/** How long a repeated look at a file may find content that belongs to no revision. */
const UNKNOWN_MS_MAX = 5_000;
const NEVER = new AbortController().signal;

export interface Order {
  readonly root: string;
  readonly redisUrl: string;
  readonly paths: readonly string[];
  readonly name: string;
}

export type Said =
  | { readonly committed: number; readonly path: string; readonly asked: number }
  | { readonly ended: Readonly<Record<string, number>> }
  | { readonly failed: string };

const say = (said: Said): void => void process.send?.(said);

/** Grants every lease at once. No lease is ever lost. */
const noLocks = {
  acquire: async (): Promise<HeldLease> => freeHold(),
  connected: async () => undefined,
  close: () => undefined,
  pauseHeard: { subscribe: () => undefined },
} as unknown as Leases;

/** Wraps a volume so that some calls are delayed, before or after they are made. */
function stalling(real: Volume): Volume {
  const stall = async (): Promise<void> => {
    if (Math.random() * STALL_ODDS < 1) await sleep(Math.random() * STALL_MS_MAX);
  };
  return new Proxy(real, {
    get(target, key) {
      const value: unknown = Reflect.get(target, key, target);
      if (typeof value !== "function") return value;
      if (key === "control" || key === "space") return value.bind(target);
      return async (...given: unknown[]) => {
        await stall();
        const answer: unknown = await Reflect.apply(value, target, given);
        await stall();
        return answer;
      };
    },
  });
}

async function count({ root, redisUrl, paths, name }: Order, stop: AbortSignal): Promise<Record<string, number>> {
  const fail = (error: unknown): never => {
    throw error;
  };
  const real = await PosixVolume.open(root, "local", fail);
  const { volumeId } = await openFormat(real);
  const config = { ...schema.parse({}), incarnationDeadMs: 600_000 };
  const { requestIdKeepMs } = config;
  const index = new Index(
    redisUrl,
    volumeId,
    { commandTimeoutMs: 20_000, changesKeptMax: 1000, requestIdKeepMs },
    () => undefined,
  );
  await index.connected();
  const engine = await buildEngine(
    {
      volume: stalling(real),
      host: thisHost(real.bootId),
      index,
      leases: noLocks,
      observer: { stage: (_stage, _operation, call) => call() },
    },
    config,
    { leave: fail, warn: () => undefined, stuck: () => undefined },
  );
  await engine.rebuild.runIfMissing();
  const answers: Record<string, number> = {};

  const read = async (path: FilePath): Promise<{ value: number; revision: number }> => {
    const { handle, info } = await engine.files.open(path);
    await using file = handle;
    const bytes = Buffer.alloc(SIZE_BYTES * 2);
    const value = Number(nameIn(bytes.subarray(0, await file.read(bytes, 0))).split(":")[0]);
    return { value, revision: info.revision };
  };

  let knownMs = performance.now();
  for (let n = 0; !stop.aborted; n++) {
    const path = paths[n % paths.length] as FilePath;
    const { value, revision } = await read(path);
    // While a new head is being published, its revision may be unknown for a moment. No other program changes the
    // files.
    if (revision > 0) knownMs = performance.now();
    else if (performance.now() - knownMs > UNKNOWN_MS_MAX) throw new Error(`I3: ${path} holds ${value}, no revision`);
    if (revision === 0) continue;
    const bytes = contentOf(`${value + 1}:${name}:${n}`, SIZE_BYTES);
    const source = { from: "bytes" as const, bytes, sha256: createHash("sha256").update(bytes).digest() };
    const precondition = { etag: undefined, ifRevision: revision };
    const intent = { path, kind: "WRITE" as const, mode: undefined, source, precondition };
    const requestId = `${name}-${n}`;
    for (let asked = 1; ; asked++) {
      const wanted = {
        intents: [intent],
        requestId,
        identity: "",
        validateOnly: false,
        lockWaitMs: 0,
        priority: 0,
        labels: {},
      };
      try {
        await engine.submit({ ...wanted, traceId: "", signal: NEVER });
        say({ committed: value + 1, path, asked });
        break;
      } catch (error) {
        if (!(error instanceof SafeOperationError)) throw error;
        answers[error.reason] = (answers[error.reason] ?? 0) + 1;
        if (error.outcome === "UNKNOWN" || error.status === "UNAVAILABLE") continue;
        if (!["LOCK_FENCED", "PRECONDITION_FAILED"].includes(error.reason)) throw error;
        break;
      }
    }
  }
  await engine.announcer.drained(AbortSignal.timeout(10_000));
  await engine.writer.close();
  index.close();
  return answers;
}

const stop = new AbortController();
process.on("message", (order: Order | "stop") => {
  if (order === "stop") return stop.abort();
  count(order, stop.signal).then(
    (ended) => {
      say({ ended });
      process.disconnect();
    },
    (error: Error) => {
      say({ failed: String(error.stack) });
      process.disconnect();
    },
  );
});
