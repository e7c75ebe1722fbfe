import { decodeTime, ulid } from "ulid";
import { makeDirectories } from "../storage/recovery/directories.js";
import { linkOnce } from "../volume/network/repeats.js";
import { orFromReserve } from "../volume/reserve/reserve-use.js";
import { type Name, succeeded, type Volume } from "../volume/volume.js";
import { isJobId } from "./job-store.js";

const CHANGES = "captures/changes";
/** How many entries stay. A reader that is further behind must read all schedules again. */
export const CHANGES_KEPT = 500;
/** The age at which a temporary `draft.*` file is removed, as the leftover of a replica that died while writing it. */
const DRAFT_MS_MAX = 3_600_000;

export const isScheduleName = (text: string): boolean => /^[0-9a-f]{64}$/.test(text);

export function isLeftDraft(leaf: string): boolean {
  const [kind, id = ""] = leaf.split(".");
  return kind === "draft" && isJobId(id) && decodeTime(id) + DRAFT_MS_MAX < Date.now();
}

const newestOf = (leaves: readonly string[]): number =>
  leaves.reduce((newest, leaf) => Math.max(newest, /^\d+$/.test(leaf) ? Number(leaf) : 0), 0);

/**
 * The change log of the capture schedules: numbered files, each with the name of a schedule that was stored or removed.
 * It lets a replica follow the changes of the others without reading all schedules.
 *
 * Invariant: an entry appears after its change, and before that change is acknowledged. So whoever lists the log, and
 * then reads the schedules that it names, knows all changes that were acknowledged before the listing.
 */
export class ScheduleChanges {
  constructor(private readonly volume: Volume) {}

  /** Runs `change`, and logs it. The entry is written first, so that a full volume fails before the change. */
  async record(name: string, change: () => Promise<void>): Promise<void> {
    const { volume } = this;
    const draft = this.at(`draft.${ulid()}`);
    try {
      if (!(await succeeded(volume.createWith(draft, name, true), ["ENOENT"]))) {
        await makeDirectories(volume, ["captures", CHANGES]);
        await volume.createWith(draft, name, true);
      }
      await change();
      await orFromReserve(() => this.append(draft));
    } finally {
      await volume.unlink(draft).catch(() => undefined);
    }
  }

  /** The number of the newest entry; 0 if there is none. */
  async newest(): Promise<number> {
    return newestOf(await this.list());
  }

  /** The schedules of the entries after `from`, up to `to`. Undefined if the log no longer has them all. */
  async between(from: number, to: number): Promise<Set<string> | undefined> {
    if (to < from || to - from > CHANGES_KEPT) return undefined;
    const names = new Set<string>();
    for (let number = from + 1; number <= to; number++) {
      const name = (await this.volume.readSmall(this.at(number))) ?? "";
      if (!isScheduleName(name)) return undefined;
      names.add(name);
    }
    return names;
  }

  /** Each repeat of the loop follows the entry of another writer. */
  private async append(draft: Name): Promise<void> {
    const { volume } = this;
    for (let leaves = await this.list(), number = 0; ; ) {
      number = Math.max(number, newestOf(leaves)) + 1;
      const isLinked = await succeeded(linkOnce(volume, draft, this.at(number)), ["EEXIST"]);
      leaves = await this.list();
      const oldest = newestOf(leaves) - CHANGES_KEPT + 1;
      // After a long pause, this process may have got a number that was removed already. No reader looks at that one.
      if (!isLinked || number < oldest) continue;
      await volume.syncDirectory(volume.control(CHANGES));
      for (const leaf of leaves.filter((each) => Number(each) < oldest || isLeftDraft(each)))
        await volume.unlink(this.at(leaf)).catch(() => undefined);
      return;
    }
  }

  private async list(): Promise<string[]> {
    return (await this.volume.list(this.volume.control(CHANGES))) ?? [];
  }

  private at(leaf: string | number): Name {
    return this.volume.control(`${CHANGES}/${leaf}`);
  }
}
