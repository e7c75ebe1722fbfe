import { mkdir, readdir, rename, unlink, writeFile } from "node:fs/promises";
import { readWhole, untilFresh } from "./network/stale-names.js";
import { stallDetector } from "./stall-detector.js";
import { ruleOf } from "./store/store-names.js";
import { succeeded, unless, type Volume } from "./volume.js";

const call = <T>(make: () => Promise<T>): Promise<T> => untilFresh(() => stallDetector.watch(make()));

/**
 * A directory below `.safefile/` for files that may be lost without harm, and are never fsynced.
 *
 * This class writes through node:fs rather than `Volume`. A full network volume reports ENOSPC when a file is closed.
 * `Volume` treats a failed close as lost data and stops the replica, which would be excessive for these files.
 */
export class ExpendableFiles {
  private readonly at: string;

  constructor(
    private readonly volume: Volume,
    private readonly directory: string,
  ) {
    this.at = volume.control(directory).at;
  }

  async list(): Promise<string[]> {
    const listing = call(() => readdir(this.at));
    const own = ruleOf(this.directory)?.own;
    return ((await unless(["ENOENT"], listing)) ?? []).filter((name) => own?.test(name) ?? true);
  }

  /** Throws ENOENT for a file that is missing. */
  async read(name: string): Promise<string> {
    const bytes = await readWhole(this.volume, { at: `${this.at}/${name}` });
    if (!bytes) throw Object.assign(new Error(`ENOENT: ${name} is missing`), { code: "ENOENT" });
    return bytes.toString();
  }

  /** Creates or overwrites a file, and makes the directory where it is missing. */
  async write(name: string, text: string): Promise<void> {
    const write = (): Promise<void> => call(() => writeFile(`${this.at}/${name}`, text, { mode: 0o600 }));
    if (await succeeded(write(), ["ENOENT"])) return;
    const making = call(() => mkdir(this.at, 0o700));
    await succeeded(making, ["EEXIST"]);
    await write();
  }

  /** Replaces a file atomically through the temporary file `draft`, which must have a single writer. */
  async replace(name: string, text: string, draft = `${name}.draft`): Promise<void> {
    await this.write(draft, text);
    await call(() => rename(`${this.at}/${draft}`, `${this.at}/${name}`));
  }

  async remove(name: string): Promise<void> {
    const removing = call(() => unlink(`${this.at}/${name}`));
    await succeeded(removing, ["ENOENT"]);
  }
}
