/** Cores with a mirror, in the test's process. A test sees each call to the store, and may stop it. */

import assert from "node:assert/strict";
import { globSync, readFileSync, statSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import type { TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { isDelta } from "../../services/history/packs/pack.js";
import { heldIn } from "../../services/history/packs/packed-change.js";
import { Packs } from "../../services/history/packs/packs.js";
import { ContentLists } from "../../services/mirror/content-lists.js";
import type { MirrorLimits } from "../../services/mirror/dependencies.js";
import { Mirror } from "../../services/mirror/mirror.js";
import { holds, isUnusable, MirrorReader } from "../../services/mirror/reader.js";
import { filesOf, type MirrorState } from "../../services/mirror/state.js";
import { openStore } from "../../services/mirror/stores/open-store.js";
import type { MirrorStore } from "../../services/mirror/stores/store.js";
import { openFormat } from "../../services/storage/protocol/format.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { listOf } from "../history/packs/fixture.js";
import { SMALL } from "../integrity/verify/store.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { type CoreOptions, World } from "../support/core.js";
import { eventually } from "../support/eventually.js";
import { tempVolume } from "../support/volume.js";

export const NEVER: AbortSignal = new AbortController().signal;
const LIMITS: MirrorLimits = {
  mirrorMs: 3_600_000,
  mirrorKeepMs: 604_800_000,
  verifyMs: 0,
  verifyBytesPerSecond: 0,
  auditKeepMs: 1e10,
  incarnationDeadMs: 600_000,
};

export interface MemberOptions extends CoreOptions {
  readonly limits?: Partial<MirrorLimits>;
  readonly url?: string;
  readonly root?: string;
}

export type Member = Awaited<ReturnType<Fixture["member"]>>;

export const writesIn = ({ seen }: Member): string[] => seen.calls.filter((call) => /^(put|remove)/.test(call));

/** Lets the replica look at the mirror until a round in the background has ended. */
export async function round({ mirror }: Member): Promise<void> {
  const startMs = Date.now();
  await eventually(async () => {
    await mirror.poll();
    assert(((await mirror.status()).wholeMs ?? 0) > startMs);
  });
}

export class Fixture {
  private constructor(
    readonly world: World,
    /** That of the mirror. */
    readonly directory: string,
  ) {}

  static async start(t: TestContext): Promise<Fixture> {
    const cleanup = Cleanup.of(t);
    return new Fixture(await World.within(cleanup), await tempDir(cleanup));
  }

  get url(): string {
    return pathToFileURL(this.directory).href;
  }

  async member({ limits, url = this.url, root = this.world.root, ...options }: MemberOptions = {}) {
    const core = await this.world.on(root).core({ ...options, config: { ...SMALL, ...options.config } });
    core.leases.woken.subscribe(() => void core.history.barrier.note().catch(() => undefined));
    const real = await openStore(url);
    const seen = {
      calls: [] as string[],
      /** Runs before each call to the store. */
      before: undefined as ((call: string) => unknown) | undefined,
      /** The message of the open incident. */
      incident: undefined as string | undefined,
      fetched: [] as string[],
      harms: [] as string[],
    };
    const step = async (call: string): Promise<void> => {
      seen.calls.push(call);
      await seen.before?.(call);
    };
    const store: MirrorStore = {
      url: real.url,
      put: (key, ...rest) => step(`put ${key}`).then(() => real.put(key, ...rest)),
      remove: (key, signal) => step(`remove ${key}`).then(() => real.remove(key, signal)),
      stat: (key, signal) => step(`stat ${key}`).then(() => real.stat(key, signal)),
      removeDrafts: (...given) => real.removeDrafts(...given),
      close: () => real.close(),
      async *get(key, signal) {
        await step(`get ${key}`);
        yield* real.get(key, signal);
      },
      async *list(directory, ...rest) {
        await step(`list ${directory}`);
        yield* real.list(directory, ...rest);
      },
    };
    const keys = options.packKeys ?? [];
    const mirror = new Mirror(
      core,
      { store, keys, volumeId: core.volumeId },
      { ...LIMITS, ...limits },
      {
        failed: (_what, message) => Object.assign(seen, { incident: message }),
        works: () => Object.assign(seen, { incident: undefined }),
        fetched: (place) => seen.fetched.push(place),
        harmed: (what) => seen.harms.push(what),
        warn: () => undefined,
      },
    );
    const closing = new AbortController();
    const closed = mirror.closeAt(closing.signal);
    // A replica does this at each heartbeat.
    const beats = setInterval(() => core.history.barrier.note().catch(() => undefined), 100);
    this.world.cleanup.defer(async () => {
      clearInterval(beats);
      closing.abort();
      await closed;
      await core.history.barrier.note().catch(() => undefined);
    });
    return { ...core, mirror, seen, reader: new MirrorReader(real, keys), ship: () => mirror.wait(NEVER) };
  }

  /** Each revision that a state has, as `path@revision=content`, read from the mirror alone. */
  async revisionsIn(reader: MirrorReader, state: MirrorState): Promise<string[]> {
    const cleanup = new Cleanup();
    const root = await tempVolume(cleanup);
    const volume = await PosixVolume.open(root, "local", () => undefined);
    try {
      await openFormat(volume);
      await mkdir(`${root}/.safefile/history`);
      for (const file of filesOf(state)) await reader.fetch(file, volume, "draft");
      const packs = new Packs(volume, { keys: reader.keys });
      for (const file of await contentsIn(reader, state)) await reader.fetch(file, volume, "draft");
      const found: string[] = [];
      for (const pack of state.manifest.packs)
        for await (const { changes } of packs.paths(pack))
          for (const { path, revision, content, body } of changes.flatMap(heldIn)) {
            assert(body !== "lost" && !isDelta(body));
            const bytes = Buffer.concat(await listOf(packs.read(content, body)));
            found.push(`${path}@${revision}=${bytes.toString("latin1")}`);
          }
      return found.sort();
    } finally {
      await volume.close();
      await cleanup.end();
    }
  }

  /** The revisions of the state that counts. No newer one may have been passed over. */
  async newest({ reader }: Pick<Member, "reader">): Promise<string[]> {
    for await (const state of wholeStates(reader, assert.fail)) return await this.revisionsIn(reader, state);
    return assert.fail("the mirror has no state");
  }

  /** The files of the mirror that match. */
  files(pattern = "**"): string[] {
    return globSync(`${this.directory}/${pattern}`)
      .filter((file) => statSync(file).isFile())
      .sort();
  }

  bytes(): Buffer {
    return Buffer.concat(this.files().flatMap((file) => [Buffer.from(file), readFileSync(file)]));
  }
}

/** The content packs of a state, by the lists in the mirror. */
async function contentsIn(reader: MirrorReader, { manifest }: MirrorState) {
  const { files, unknown } = await new ContentLists(reader, undefined).of(manifest.packs);
  assert.deepEqual(unknown, []);
  return files;
}

/** The states that read and whose files are all there, newest first. `onSkipped` hears of each other one. */
export async function* wholeStates(
  reader: MirrorReader,
  onSkipped?: (why: string) => void,
): AsyncGenerator<MirrorState> {
  // The names come first: the files of a state are put before it.
  const names = await reader.names();
  const inventory = await reader.inventory();
  for (const name of names) {
    const state = await reader.open(name).catch((error: unknown) => {
      if (!isUnusable(error)) throw error;
      onSkipped?.(`${name.key}: ${error.message}`);
    });
    if (!state) continue;
    const lost =
      state.lost[0] ??
      [...filesOf(state), ...(await contentsIn(reader, state))].find((file) => !holds(inventory, file))?.key;
    if (lost) onSkipped?.(`${name.key}: ${lost} is missing in the mirror, or cut short`);
    else yield state;
  }
}
