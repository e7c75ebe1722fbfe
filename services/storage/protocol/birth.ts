import type { PathHash } from "../../model/paths/path.js";
import type { Disk } from "../../volume/disk.js";
import { codeOf, succeeded } from "../../volume/volume.js";
import { BLANK, batonDirectory, GONE, shardOf } from "./baton.js";

/** Whether an entry of `births/` is one of its 16 subdirectories. */
export const isBirthShard = (name: string): boolean => /^[0-9a-f]$/.test(name);

/**
 * One attempt to give a cold path its directory with a blank baton, the placeholder for its ownership record.
 *
 * A path must never have two batons. A successful mkdir does not ensure that, because anybody may remove the empty
 * directory and make it again. So each creator first makes a single-use file, its *intent*, and unlinks those of its
 * competitors. Of two creators, at least one lists the intents after the other has made its own. So **if an intent
 * still exists when its blank is in place, the directory has no baton**. `stands` looks for the intent afterwards.
 * A cancelled birth may put its blank beside a baton, so a blank counts only with its intent. Only its maker takes it,
 * because a retransmitted create would bring back one that another had taken.
 *
 * Renaming the intent to the blank would need no second look, but Linux locks the whole mount for a rename across
 * directories. The intents lie in 16 subdirectories, so that no directory is locked by all births.
 * Renaming a whole directory into place would be simpler, but on distributed GlusterFS the loser of that race no longer
 * sees the winner's directory.
 */
export class Birth {
  /** The name of the blank baton, below `.safefile/`. */
  readonly blank: string;
  private readonly intents: string;
  private readonly intent: string;

  constructor(
    private readonly disk: Disk,
    private readonly hash: PathHash,
    id: string,
  ) {
    this.blank = `${batonDirectory({ hash })}/${BLANK}${id}`;
    this.intents = `births/${hash[0]}`;
    this.intent = `${id}.${hash}`;
  }

  /** Makes the directory and the blank. False if a competitor wins. */
  async place(): Promise<boolean> {
    const { disk, hash, intents, intent } = this;
    let isPlaced = false;
    try {
      await this.within(intents, () => this.create(`${intents}/${intent}`));
      for (const name of (await disk.list(disk.control(intents))) ?? [])
        if (name !== intent && name.endsWith(hash)) await this.remove(`${intents}/${name}`);
      const isOwn = await this.within(shardOf(hash), () => this.makeDirectory(batonDirectory({ hash })));
      isPlaced = isOwn && (await succeeded(() => this.create(this.blank), GONE));
      return isPlaced;
    } finally {
      if (!isPlaced) await this.removeIntent();
    }
  }

  /** Whether the intent still exists. This lists, because a stat may be answered from a cache. */
  async stands(): Promise<boolean> {
    return (await this.disk.list(this.disk.control(this.intents)))?.includes(this.intent) ?? false;
  }

  /** Never throws. A leftover is removed when this path next gets a baton, or after this process has ended. */
  async removeIntent(): Promise<void> {
    await this.remove(`${this.intents}/${this.intent}`).catch(() => undefined);
  }

  /** Anybody may do this at any time: the maker's rename of the blank then fails. */
  async removeBlank(): Promise<void> {
    await this.remove(this.blank);
  }

  /** Runs `make`, and again after making `parent` if that is missing. False if it is removed again meanwhile. */
  private async within(parent: string, make: () => Promise<boolean>): Promise<boolean> {
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await make();
      } catch (error) {
        if (!GONE.includes(codeOf(error) ?? "")) throw error;
        if (!isFirst) return false;
        await this.makeDirectory(parent);
      }
    }
  }

  /** The name is used once, so EEXIST means that a network file system retransmitted a call that had succeeded. */
  private create(name: string): Promise<boolean> {
    return succeeded(() => this.disk.createWith(this.disk.control(name), "", false), ["EEXIST"]);
  }

  /** True only if this call has made the directory. */
  private makeDirectory(name: string): Promise<boolean> {
    return succeeded(() => this.disk.makeDirectory(this.disk.control(name)), ["EEXIST"]);
  }

  private remove(name: string): Promise<boolean> {
    return succeeded(() => this.disk.unlink(this.disk.control(name)), GONE);
  }
}
