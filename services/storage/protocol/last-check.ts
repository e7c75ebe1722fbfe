import { ChangedMeanwhileError } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import { sameBytes } from "../../model/content.js";
import type { OperationId } from "../../model/operation.js";
import { type HeldFile, ignoreNotPlain, type LiveName, type Stat, unless, type Volume } from "../../volume/volume.js";
import { type Expected, isAsExpected, isInUse } from "./expected.js";
import { hold } from "./hold.js";

const PARALLEL = 16;

/**
 * The last check of an operation's live files, call by call. The fast path makes it in its job `publish`.
 *
 * On a network volume only a round trip shows what another host has written. `begin` makes it while the record is
 * journaled, and `run` then needs only this host's cache. What another host writes in between is found in the held file,
 * after the commit point.
 */
export class LastCheck implements AsyncDisposable {
  private held: HeldFile | undefined;
  private begun: Promise<void> | undefined;

  constructor(
    private readonly volume: Volume,
    private readonly operation: OperationId,
    readonly expected: readonly Expected[],
    /** The operation's staged name. */
    private readonly stagedAt: string,
  ) {}

  /** `live` is set if the commit point is a rename onto that name. */
  begin(live: LiveName | undefined): void {
    if (this.volume.kind !== "network") return;
    this.begun = eachOf(this.expected, PARALLEL, async (each) => {
      if (each.stat) await (live ? this.holdChecked(each, live) : this.volume.refresh(each.path));
    });
    this.begun.catch(() => undefined); // `run` reports it
  }

  /** The part that the fast path leaves out. Throws ChangedMeanwhileError unless the young files have their bytes. */
  async compareYoung(): Promise<void> {
    for (const { path, stat, sha256 } of this.expected) {
      if (!stat || !sha256) continue;
      const now = await unless(["ENOENT"], this.volume.examine(path, stat.sizeBytes)).catch(ignoreNotPlain);
      if (!now?.sha256 || !sameBytes(now.sha256, sha256)) throw new ChangedMeanwhileError({ path });
    }
  }

  /** Throws ChangedMeanwhileError unless each path is as expected. Returns the file that it holds at `live`. */
  async run(live: LiveName | undefined): Promise<HeldFile | undefined> {
    const { volume } = this;
    await this.begun;
    await eachOf(this.expected, PARALLEL, async (each) => {
      if (each.isForced) return;
      if (live && !this.begun) this.held ??= await hold(volume, live, this.operation, this.stagedAt);
      const found = live ? undefined : await unless(["ENOENT"], volume.find(each.path)).catch(ignoreNotPlain);
      await using located = found?.live;
      const name = live ?? located;
      const isUsed = each.yieldsTo && name && (await isInUse(volume, each, name));
      if (!isUsed && isAsExpected(each, live ? await volume.stat(live) : found?.stat)) return;
      throw new ChangedMeanwhileError({ path: each.path });
    });
    return this.held;
  }

  private async holdChecked(expected: Expected, live: LiveName): Promise<void> {
    const { volume } = this;
    const check = async (now: Stat | undefined): Promise<void> => {
      if (now && isAsExpected(expected, now)) return;
      await volume.refresh(live.path);
      if (!isAsExpected(expected, await volume.stat(live))) throw new ChangedMeanwhileError({ path: live.path });
    };
    // There the file is held by a link, after which its ctime says nothing.
    if (volume.hasSillyRenames) await check(await volume.stat(live));
    this.held = await hold(volume, live, this.operation, this.stagedAt);
    await check(await this.held?.stat());
  }

  /** The replaced file, which the caller then has to dispose of. */
  takeHeld(): HeldFile | undefined {
    const { held } = this;
    this.held = undefined;
    return held;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.begun?.catch(() => undefined);
    await this.takeHeld()?.[Symbol.asyncDispose]();
  }
}
