/** What the caches and habits of a network file system's client could break, each brought about on purpose. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { open, readdir, readFile } from "node:fs/promises";
import type { Intent } from "../../services/model/operation-request.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { VolumeKind } from "../../services/volume/kind.js";
import { setXattr } from "../../services/volume/native.js";
import { isStale } from "../../services/volume/network/stale-names.js";
import type { Handle, Name } from "../../services/volume/volume.js";
import { depose, WAYS } from "../locks/client-locks/deposed.js";
import { Cleanup } from "../support/cleanup.js";
import { type Core, refusal, type Tamper, toRemove, toWrite, World } from "../support/core.js";
import { startRedis } from "../support/redis.js";
import { BATON_CASES } from "./batons.js";
import { BUDGET_CASES } from "./budgets.js";
import { DROPPED_FILE_CASES } from "./dropped-files.js";
import { LATE_LINK_CASES } from "./late-links.js";
import { newDirectory, type SharedVolume } from "./shared-volume.js";
import { STALE_CASES } from "./stale-names.js";

/** The cores of two replicas, each with its own mount of an empty volume. */
export interface Pair {
  readonly one: Core;
  readonly other: Core;
  readonly roots: readonly [string, string];
  /** Replaces calls of `one`. */
  readonly tamper: Tamper;
  /**
   * Starts a replica beside `other` with a lock server of its own. It overtakes `one` as if that one's lease had run
   * out.
   */
  rival(): Promise<Core>;
}

export async function runCase<T>(
  volume: Pick<SharedVolume, "mounts">,
  run: (pair: Pair) => Promise<T>,
  otherKind: VolumeKind = "network",
): Promise<T> {
  const cleanup = new Cleanup();
  try {
    const roots = await newDirectory(volume);
    const tamper: Tamper = {};
    const config = { volumeKind: "network", batonKeepMs: 10_000 } as const;
    const world = await World.within(cleanup);
    const one = await world.on(roots[0]).core({ config, tamper });
    const other = await world.on(roots[1]).core({ config: { ...config, volumeKind: otherKind } });
    const rival = async () => world.on(roots[1]).core({ config, lockUrl: (await startRedis({ cleanup })).url });
    return await run({ one, other, roots, tamper, rival });
  } finally {
    await cleanup.end();
  }
}

const FILE = "d/file" as FilePath;
const WHOLE = { recursive: true, after: new Uint8Array(), count: 100 };
const listed = async (core: Core): Promise<string[]> =>
  (await core.listing.page("", WHOLE)).files.map(({ path }) => path);

/** Opens a file as another program does. GlusterFS may answer ESTALE to the close of a file that is gone. */
async function holdOpen(file: string): Promise<AsyncDisposable> {
  const handle = await open(file);
  return {
    [Symbol.asyncDispose]: () => handle.close().catch((error: unknown) => assert(isStale(error), String(error))),
  };
}

/**
 * Lets `other` fence a write of `one` right before its rename, while `hold` keeps the file open on the host of `one`.
 */
async function fencedWhileOpen(
  { one, rival, roots, tamper }: Pair,
  hold: () => Promise<AsyncDisposable>,
): Promise<void> {
  const other = await rival();
  await one.write(FILE, "first");
  {
    await using _held = await hold();
    tamper.rename = async (real, source, target) => {
      if (target.at.endsWith("/file")) await other.write(FILE, "acknowledged");
      await real.rename(source, target);
    };
    assert.equal((await refusal(one.write(FILE, "fenced"))).reason, "LOCK_FENCED");
  }
  for (const [at, core] of [one, other].entries()) {
    await core.volume.refresh(FILE);
    assert.equal(await readFile(`${roots[at]}/${FILE}`, "utf8"), "acknowledged");
    assert.equal((await core.files.stat(FILE)).revision, 2);
  }
}

export const CASES: Readonly<Record<string, (pair: Pair) => Promise<void>>> = {
  ...BATON_CASES,
  ...BUDGET_CASES,
  ...DROPPED_FILE_CASES,
  ...LATE_LINK_CASES,
  ...STALE_CASES,

  async "I3: a create that was fenced before its link publishes nothing"({ one, rival, roots }) {
    const other = await rival();
    const append = one.journals.append.bind(one.journals);
    one.journals.append = async (record) => {
      await other.resolver.resolve(record.operation, FILE);
      return await append(record);
    };
    assert.equal((await refusal(one.write(FILE, "fenced"))).reason, "LOCK_FENCED");
    await assert.rejects(readFile(`${roots[0]}/${FILE}`), { code: "ENOENT" });
  },

  async "I3: a change that freezes before its commit point does not land in the term of its lock's next holder"(pair) {
    const replicas = { ...pair, root: pair.roots[1] };
    const isCommit = (call: string) => /^(rename|link) \S+\/staging\/\S+ \S+\/(0|committed\/\S+)$/.test(call);
    for (const name of ["write", "create", "transaction"] as const)
      assert.equal(await depose(replicas, name, WAYS[name], "expiry", isCommit), "LOCK_LOST", name);
    // The change checks its lock right after the other host has removed the file, which this host has just seen.
    const isEarly = (call: string) => /^create \S+\/staging\//.test(call);
    assert.equal(await depose(replicas, "early", WAYS.write, "release", isEarly), "LOCK_LOST");
  },

  "I2: a move into a directory with a quota is refused or done, never half of it": async ({ one, roots }) => {
    await one.write("free/a", "only");
    await one.write("team/deep/other", "other");
    {
      await using team = await open(`${roots[0]}/team`);
      // Only CephFS has this attribute.
      await setXattr(team.fd, "ceph.quota.max_files", Buffer.from("1000")).catch(() => undefined);
    }
    const moved = one.changeAll([toRemove("free/a"), toWrite("team/deep/a", "only")]);
    const at = await moved.then(
      () => "team/deep/a",
      (error) => (error.reason === "PATH_INVALID" ? "free/a" : Promise.reject(error)),
    );
    assert.equal(await readFile(`${roots[0]}/${at}`, "utf8"), "only");
  },

  async "reads and listings find what the other host has acknowledged"({ one, other }) {
    assert.deepEqual(await listed(other), []);
    assert.equal(await other.files.peek(FILE), undefined);
    for (const [at, text] of ["a", "bb", "bb", "cc"].entries()) {
      await one.write(FILE, text);
      assert.deepEqual(await listed(other), ["d", FILE]);
      assert.equal((await other.files.stat(FILE)).revision, at + 1);
    }
    await one.write("d/new", "new");
    await one.remove(FILE);
    assert.deepEqual(await listed(other), ["d", "d/new"]);
    await one.write("top", "new");
    assert.deepEqual(await listed(other), ["d", "d/new", "top"]);
    const late = () => other.listing.page("late" as FilePath, WHOLE);
    await assert.rejects(late(), { reason: "PATH_NOT_FOUND" });
    await one.write("late/file", "new");
    assert.equal((await late()).files.length, 1);
  },

  async "a file of the service opens, although this host has just seen it missing"({ one, other: { volume } }) {
    await one.volume.makeDirectory(one.volume.control("late"));
    await assert.rejects(volume.openRead(volume.control("late/file")), { code: "ENOENT" });
    await one.volume.createWith(one.volume.control("late/file"), "made", true);
    await using handle = await volume.openRead(volume.control("late/file"));
    assert.equal((await handle.stat()).sizeBytes, 4);
  },

  async "a file of the service is read whole, although this host has looked at it while it was written"({
    one,
    other,
  }) {
    const bytes = randomBytes(200_000);
    const whole = async (opening: Promise<Handle>): Promise<Uint8Array> => {
      await using handle = await opening;
      const into = Buffer.alloc(bytes.length + 1);
      return into.subarray(0, await handle.read(into, 0));
    };
    const { volume } = other;
    const checks: Record<string, (name: Name) => Promise<boolean>> = {
      read: async (name) => bytes.equals(await whole(volume.openRead(name))),
      followed: async (name) => bytes.equals(await whole(volume.openFollowed(name))),
      piece: async (name) => bytes.subarray(150_000).equals(await volume.readPiece(name, 50_000, 150_000)),
      async size(name) {
        await using handle = await volume.openRead(name);
        return (await handle.stat()).sizeBytes === bytes.length;
      },
    };
    const cut: string[] = [];
    for (const [how, isWhole] of Object.entries(checks))
      for (const seenBytes of [0, 100_000]) {
        const name = `fenced/${how}-${seenBytes}`;
        {
          await using handle = await one.volume.create(one.volume.control(name));
          await handle.write(bytes.subarray(0, seenBytes), 0);
          await handle.sync();
          assert.equal((await volume.stat(volume.control(name)))?.sizeBytes, seenBytes);
          await handle.write(bytes.subarray(seenBytes), seenBytes);
          await handle.sync();
        }
        if (!(await isWhole(volume.control(name)))) cut.push(name);
      }
    assert.deepEqual(cut, []);
  },

  async "a file has the time of its change on both hosts, or the one that was asked for"({ one, other }) {
    const timesOf = async (intent: Intent): Promise<bigint[]> => {
      const recorded = (await one.changeAll([intent])).record?.changes[0]?.mtimeNs;
      await other.volume.refresh(FILE);
      const found = await Promise.all([one, other].map(({ volume }) => volume.peek(FILE)));
      return [...new Set([recorded, ...found.map((stats) => stats?.mtimeNs)])] as bigint[];
    };
    for (const text of ["new", "replaced", ""]) {
      const beforeMs = Date.now();
      const [mtimeNs = 0n, ...others] = await timesOf(toWrite(FILE, text));
      const timeMs = Math.round(Number(mtimeNs / 1_000n) / 1_000);
      assert.deepEqual(others, []);
      assert(beforeMs <= timeMs && timeMs <= Date.now() + 1, `${timeMs} after ${beforeMs}`);
    }
    const mtimeNs = 1_000_000_000n * 1_000_000_000n;
    assert.deepEqual(await timesOf({ ...toWrite(FILE, "dated"), mtimeNs }), [mtimeNs]);
  },

  async "a file is never older than the change before it, whose replica had a clock that was ahead"({
    one: { volume },
  }) {
    const mtimeNs = BigInt(Math.ceil(Date.now() / 1000) + 3_600) * 1_000_000_000n;
    await using staged = await volume.create(volume.control("uploads/ahead"));
    const { stat } = await staged.fill(Buffer.from("text"), { mode: 0o640, mtimeNs, isNow: true });
    assert.deepEqual([stat.mtimeNs, stat.mode], [mtimeNs, 0o640]);
  },

  "I2: a fenced writer leaves the file alone that its replica reads": (pair) =>
    fencedWhileOpen(pair, async () => (await pair.one.files.open(FILE)).handle),

  "I2: a fenced writer leaves the file alone that another program on its host reads": (pair) =>
    fencedWhileOpen(pair, () => holdOpen(`${pair.roots[0]}/${FILE}`)),

  async "I2: a file that the replica reads is replaced by a single rename"({ one, roots }) {
    await one.write(FILE, "first");
    await using _held = (await one.files.open(FILE)).handle;
    await one.write(FILE, "second");
    assert.deepEqual(await readdir(`${roots[0]}/d`), ["file"]);
  },

  async "a file that another program reads can be deleted and made again"({ one, other, roots }) {
    await one.write(FILE, "first");
    await using _held = await holdOpen(`${roots[0]}/${FILE}`);
    await one.remove(FILE);
    await other.write(FILE, "again");
    assert.equal((await one.files.stat(FILE)).revision, 3);
  },
};
