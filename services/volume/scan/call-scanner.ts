import { allOf, eachOf } from "../../model/async/each.js";
import { byText, setInSlices, sortedInSlices } from "../../model/async/event-loop.js";
import { Semaphore } from "../../model/async/serial.js";
import type { FilePath } from "../../model/paths/path.js";
import { threadVolumes } from "../thread/thread.js";
import type { Stat, Volume } from "../volume.js";
import { inTheWay, readConsistently } from "./consistent-read.js";
import {
  joinNames,
  type Listed,
  needsRead,
  type ProbeRequest,
  type ProbeResult,
  type Scanner,
  STATS_MAX,
  textOfSpelling,
  unreadable,
} from "./scanner.js";
import { ThreadScanner } from "./thread-scanner.js";

/** The limit on a scanner's concurrent file calls, so that writers get the rest of Node's thread pool. */
const PARALLEL = 16;

export function scannerOf(volume: Volume): Scanner {
  const local = threadVolumes.get(volume);
  return local ? new ThreadScanner(local.root) : new CallScanner(volume);
}

/** Scans through the per-file calls of `Volume`, which revalidate the caches of a network file system. */
export class CallScanner implements Scanner {
  private readonly slots = new Semaphore(PARALLEL);

  constructor(private readonly volume: Volume) {}

  async list(directory: string): Promise<Listed> {
    const { volume } = this;
    try {
      const entries = await this.slots.run(() => volume.listLive(directory as FilePath));
      const keys = await setInSlices(entries, ({ name }) => [Buffer.from(name).toString("latin1")]);
      const names = await sortedInSlices([...keys], byText);
      const stats = await this.stats(directory, names.slice(0, STATS_MAX));
      return { is: "directory", names: joinNames(names), stats };
    } catch (error) {
      return await inTheWay(volume, directory, error).catch(unreadable);
    }
  }

  async sizes(directories: readonly string[]): Promise<Map<string, Listed>> {
    return new Map(await allOf(directories.map(async (each) => [each, await this.list(each)] as const)));
  }

  async stats(directory: string, names: readonly string[]): Promise<(Stat | undefined)[]> {
    const { volume, slots } = this;
    const [first, ...others] = names.map(
      (name) => `${directory && `${directory}/`}${textOfSpelling(name)}` as FilePath,
    );
    await using live = first ? await slots.run(() => volume.locate(first)).catch(() => undefined) : undefined;
    if (!live) return names.map(() => undefined);
    // On NFS, `stat` revalidates the cache for both the name and its directory. Once is enough for the directory, so
    // stat one name first, and pass `isSibling` = true for the others.
    const stats = [await slots.run(() => volume.stat(live)).catch(() => undefined)];
    await eachOf(others, PARALLEL, async (path, at) => {
      stats[at + 1] = await slots.run(() => volume.stat(live.beside(path), true)).catch(() => undefined);
    });
    return stats;
  }

  async probe(wanted: readonly ProbeRequest[], settledNs: bigint): Promise<ProbeResult[]> {
    const probed: ProbeResult[] = [];
    await eachOf(wanted, PARALLEL, async (each, at) => {
      probed[at] = await this.slots.run(() => this.probeOne(each, settledNs));
    });
    return probed;
  }

  private async probeOne(wanted: ProbeRequest, settledNs: bigint): Promise<ProbeResult> {
    let bytes: Buffer | undefined;
    const reads = (sizeBytes: number): boolean => {
      const isRead = needsRead(wanted, sizeBytes);
      bytes = isRead && sizeBytes <= wanted.bytesMax ? Buffer.allocUnsafeSlow(sizeBytes) : undefined;
      return isRead;
    };
    const sink = (chunk: Uint8Array, position: number): void => bytes?.set(chunk, position);
    const found = await readConsistently(this.volume, wanted.path, {
      reads,
      sink,
      settledNs,
      refreshes: wanted.hasHistory,
    });
    return found.is === "entry" && found.sha256 ? { ...found, bytes } : found;
  }
}
