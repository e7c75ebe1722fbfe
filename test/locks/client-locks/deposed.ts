/** A leader's change whose replica freezes at one of its calls to the volume, while the lock passes on. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { OWN_WORK } from "../../../services/admission/shares.js";
import { releaseAll } from "../../../services/locks/client-locks/lease-queries.js";
import type { LockRecord } from "../../../services/locks/client-locks/record.js";
import { pathTarget, type Target } from "../../../services/locks/leases/target.js";
import type { Intent } from "../../../services/model/operation-request.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { type Name, unless, type Volume } from "../../../services/volume/volume.js";
import type { Submission } from "../../../services/write/pipeline/submission.js";
import { type Core, type Tamper, toRemove, toWrite } from "../../support/core.js";
import { contentOf, writing } from "../../trees/scenario.js";

const NEVER = new AbortController().signal;
/** The calls that change a name or flush one. Between two of them, other replicas see the same. */
const CALLS = ["create", "createWith", "makeDirectory", "rename", "link", "unlink", "removeDirectory", "syncAll"];

/** Calls `before` ahead of each of `CALLS`, and lets the call wait for it. */
export function intercept(tamper: Tamper, before: (call: string) => Promise<void> | undefined): void {
  for (const call of CALLS)
    Reflect.set(tamper, call, async (real: Volume, ...args: unknown[]) => {
      await before(`${call} ${args.map((each) => (each as Name | undefined)?.at ?? "").join(" ")}`);
      return await Reflect.apply(Reflect.get(real, call), real, args);
    });
}

/** Holds back the first call for which `isDue` is true, and all later ones, until it is disposed of. */
export function freeze(tamper: Tamper, isDue: (call: string) => boolean) {
  const frozen = Promise.withResolvers<string>();
  const thawed = Promise.withResolvers<void>();
  let isFrozen = false;
  intercept(tamper, (call) => {
    isFrozen ||= isDue(call);
    if (isFrozen) frozen.resolve(call);
    return isFrozen ? thawed.promise : undefined;
  });
  return { at: frozen.promise, [Symbol.dispose]: () => thawed.resolve() };
}

export async function lead(
  { clientLocks }: Core,
  target: Target = pathTarget("leader" as FilePath),
  isReleasable = false,
) {
  const plain = { requestId: "", identity: "", requestSha256: "", name: "", party: "", traceId: "", labels: {} };
  const wanted = { ...plain, targets: [target], ttlMs: 60_000, waitMs: 10_000, priority: 0, signal: NEVER };
  return (await clientLocks.acquire({ ...wanted, isReleasable }, OWN_WORK)).lock.record;
}

/** The ways in which a lock ends. An expiry leaves the same as a loss of Redis: the lock's file, and no entry. */
export const ENDS = {
  expiry: ({ leases }: Core, { entry }: LockRecord) => releaseAll(leases.quorum, entry, "ends"),
  release: ({ clientLocks }: Core, { entry }: LockRecord) => clientLocks.release(entry.id, ""),
  break: ({ breaking }: Core, { entry }: LockRecord) => breaking.break(entry.id, "a test", "once"),
};

/** Makes a change, and returns "OK" or the reason of its error. */
export function outcomeOf(core: Core, change: Partial<Submission>): Promise<string> {
  const linkRights = { mayAdminister: () => true, mayReadAll: () => true, demandTree: () => undefined };
  const plain = { requestId: "", identity: "", validateOnly: false, priority: 0, labels: {}, traceId: "" };
  return core.submit({ ...plain, intents: [], lockWaitMs: 10_000, signal: NEVER, linkRights, ...change }).then(
    () => "OK",
    (error: { reason?: string }) => error.reason ?? String(error),
  );
}

interface Way {
  /** The contents of the files `a` and `b` before the change and after it. */
  readonly before: readonly (string | undefined)[];
  readonly after: readonly (string | undefined)[];
  change(a: string, b: string): Partial<Submission>;
}

const toAppend = (path: string): Intent => ({
  ...toWrite(path, ""),
  ...{ kind: "APPEND", inPlace: true, source: { from: "append", bytes: Buffer.from("+") } },
});

export const WAYS = {
  write: { before: ["old"], after: ["new"], change: (a) => ({ intents: [toWrite(a, "new")] }) },
  create: { before: [undefined], after: ["new"], change: (a) => ({ intents: [toWrite(a, "new", { ifRevision: 0 })] }) },
  "append in place": { before: ["old"], after: ["old+"], change: (a) => ({ intents: [toAppend(a)] }) },
  transaction: {
    before: ["old", "old"],
    after: ["new", undefined],
    change: (a, b) => ({ intents: [toWrite(a, "new"), toRemove(b)] }),
  },
  "large transaction": {
    before: [undefined, undefined],
    after: [String(contentOf("new")), String(contentOf("new"))],
    change: (a, b) => ({ large: writing({ [a]: "new", [b]: "new" }), asked: a }),
  },
} satisfies Record<string, Way>;

interface Replicas {
  readonly one: Core;
  readonly other: Core;
  /** Replaces calls of `one`. */
  readonly tamper: Tamper;
  /** The volume as `other` has mounted it. */
  readonly root: string;
}

/**
 * Freezes a change of `one` at a call, ends its lock, and lets `other` grant the next. Fails if the files change after
 * that. Returns the outcome of the change; undefined if it has ended without such a call.
 */
export async function depose(
  { one, other, tamper, root }: Replicas,
  directory: string,
  { before, after, change }: Way,
  end: keyof typeof ENDS,
  isDue: (call: string) => boolean,
): Promise<string | undefined> {
  const paths = before.map((_, at) => `${directory}/${at}` as FilePath);
  for (const [at, text] of before.entries()) if (text) await one.write(paths[at]!, text);
  const read = async (path: FilePath) => {
    await other.volume.refresh(path);
    return await unless(["ENOENT"], readFile(`${root}/${path}`, "utf8"));
  };
  const old = await lead(one);
  const { id } = old.entry;
  using frozen = freeze(tamper, isDue);
  // A break also ends the leases under the lock, so it gets a change that has one.
  const changing = outcomeOf(one, {
    ...change(paths[0]!, paths[1]!),
    ...(end === "break" ? { underLock: id } : { fencingLocks: [id] }),
  });
  const call = await Promise.race([frozen.at, changing.then(() => undefined)]);
  await ENDS[end](other, old);
  const next = await lead(other);
  const found = await Promise.all(paths.map(read));
  frozen[Symbol.dispose]();
  const outcome = await changing;
  intercept(tamper, () => undefined);
  const about = `${end}, frozen at ${call}: ${outcome}`;
  assert.deepEqual(await Promise.all(paths.map(read)), found, `it has landed in the next term (${about})`);
  assert.deepEqual([outcome, found], outcome === "OK" ? ["OK", after] : ["LOCK_LOST", before], about);
  await ENDS.release(other, next);
  return call && outcome;
}
