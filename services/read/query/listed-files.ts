import { Cache } from "../../memory/cache.js";
import { allOf, eachOf } from "../../model/async/each.js";
import type { FileInfo } from "../../model/file-info.js";
import { type FilePath, parentOf } from "../../model/paths/path.js";
import { type BatonLocation, batonDirectory } from "../../storage/protocol/baton.js";
import type { Batons } from "../../storage/protocol/batons.js";
import type { Heads } from "../../storage/protocol/heads.js";
import { isUnchanged } from "../../volume/unchanged.js";
import type { Stat, Volume } from "../../volume/volume.js";
import { type Files, inSurveys, PEEK_PARALLEL } from "./files.js";
import type { RecentChanges } from "./state/recent-changes.js";

/** For fewer paths, their batons cost less than the check of journals and manifest. */
const PATHS_MIN = 16;
/** Journals are followed only while listings come this often. That bounds the records which one listing has to read. */
const FOLLOWED_MS = 10_000;

interface Listed {
  readonly info: FileInfo;
  readonly stat: Stat;
  /** On a local volume: where the path's baton is, and its name if there is one. */
  readonly location?: BatonLocation;
  readonly baton?: string | undefined;
}

export interface ListedFilesDependencies {
  readonly volume: Volume;
  readonly files: Files;
  readonly batons: Pick<Batons, "locationOf">;
  readonly heads: Pick<Heads, "hasRefuted">;
  readonly manifests: { readonly known: { readonly name: string }; current(): Promise<unknown> };
  /** Not shared with other readers, since a listener keeps it from skipping records. */
  readonly recent: RecentChanges;
}

/**
 * Describes the entries of listings, and remembers which revision each file was. An answer from memory is as fresh as
 * one of `Files`, because each call checks all three ways in which it can become wrong:
 *
 * - Another program changes the file: its stat differs.
 * - A large transaction, a capture or a purge changes its history: the manifest differs.
 * - An operation changes it. On a local volume the name of its baton differs then. On a network volume that check takes
 *   a request for each file, so the ends of the journals are read instead. An operation takes the baton, writes its
 *   record, and only then commits. So if the file was that of the baton's owner, any later commit has a later record.
 */
export class ListedFiles {
  /** On a network volume a slot is made before its file is read, so that a record in between removes it. */
  private readonly slots = new Cache<FilePath, { listed?: Listed }>("listedFiles");
  private manifest = "";
  private listedMs = Number.NEGATIVE_INFINITY;
  private following: Promise<Disposable | undefined> | undefined;

  constructor(private readonly on: ListedFilesDependencies) {}

  /** As `Files.peekAll`. */
  peekAll(paths: readonly FilePath[]): Promise<(FileInfo | undefined)[]> {
    if (paths.length < PATHS_MIN) return this.on.files.peekAll(paths);
    return this.on.volume.kind === "network" ? this.byJournals(paths) : inSurveys(paths, (some) => this.byBatons(some));
  }

  private async byBatons(paths: readonly FilePath[]): Promise<(FileInfo | undefined)[]> {
    const { volume, files, batons, manifests } = this.on;
    const manifest = this.checkManifest();
    const known = paths.map((path) => this.slots.get(path)?.listed);
    const locations = paths.map((path, at) => known[at]?.location ?? batons.locationOf(path));
    const likely = known.map((each) => each?.baton);
    const surveyed = (await volume.survey?.(paths, locations.map(batonDirectory), likely)) ?? [];
    // A baton is retired after its change has entered the manifest, so the manifest is read last.
    if (known.some(Boolean)) await manifests.current();
    const isCurrent = this.checkManifest() === manifest;
    const infos = known.map((listed, at) => {
      const found = surveyed[at];
      return isCurrent && found?.names[0] === listed?.baton ? this.infoOf(listed, found?.stat) : undefined;
    });
    const open = missingIn(infos);
    if (open.length === 0) return infos;
    const pick = <T>(all: readonly T[]): T[] => open.map((at) => all[at] as T);
    const described = await files.peekSurveyed(pick(paths), pick(locations), pick(surveyed));
    const mayKeep = this.checkManifest() === manifest;
    for (const [index, at] of open.entries()) {
      const [info, found, location] = [described[index], surveyed[at], locations[at] as BatonLocation];
      infos[at] = info;
      // To find a file in the head tables again costs no more than to remember it.
      if (mayKeep && isRevision(info) && !info.isUntouched && found && found.names.length < 2)
        this.slots.set(info.path as FilePath, {
          listed: { info: apart(info), stat: found.stat, location, baton: found.names[0] },
        });
    }
    return infos;
  }

  private async byJournals(paths: readonly FilePath[]): Promise<(FileInfo | undefined)[]> {
    const { files, recent } = this.on;
    const following = this.follow();
    if (!(await following)) return await files.peekAll(paths);
    const known = paths.filter((path) => this.slots.peek(path)?.listed);
    // A journal that cannot be read must not fail the listing of other files (I18).
    const [stats] = await allOf([this.statsOf(known), recent.poll().catch(() => this.slots.clear())]);
    if (this.following !== following) return await files.peekAll(paths);
    this.checkManifest();
    const infos = paths.map((path) => this.infoOf(this.slots.get(path)?.listed, stats.get(path)));
    await eachOf(missingIn(infos), PEEK_PARALLEL, async (at) => {
      const path = paths[at] as FilePath;
      const slot: { listed?: Listed } = {};
      if (this.following === following) this.slots.set(path, slot);
      infos[at] = await files.peek(path, (info, stat) => {
        if (isRevision(info)) slot.listed = { info: apart(info), stat };
      });
    });
    return infos;
  }

  /** Begins to follow the journals at the second listing in a row. A single one would not repay that. */
  private follow(): typeof this.following {
    const isFrequent = performance.now() - this.listedMs < FOLLOWED_MS;
    this.listedMs = performance.now();
    if (isFrequent) {
      const listener = { hear: (path: FilePath) => this.slots.delete(path), miss: () => this.slots.clear() };
      this.following ??= this.on.recent.listen(listener).catch(() => {
        this.listedMs = Number.NEGATIVE_INFINITY;
        return undefined;
      });
    } else {
      void this.following?.then((listening) => listening?.[Symbol.dispose]());
      this.following = undefined;
      this.slots.clear();
    }
    return this.following;
  }

  /** Leaves out a path whose stat fails. `Files` then reports the reason. */
  private async statsOf(paths: readonly FilePath[]): Promise<Map<FilePath, Stat | undefined>> {
    const { volume } = this.on;
    const stats = new Map<FilePath, Stat | undefined>();
    const directories = Map.groupBy(paths, (path) => parentOf(path));
    await eachOf(directories.values(), PEEK_PARALLEL, async ([first, ...others]) => {
      await using live = await volume.locate(first as FilePath).catch(() => undefined);
      if (!live) return;
      // The first stat revalidates the directory for the others.
      stats.set(live.path, await volume.stat(live).catch(() => undefined));
      await eachOf(others, Math.ceil((PEEK_PARALLEL * others.length) / paths.length), async (path) => {
        stats.set(path, await volume.stat(live.beside(path), true).catch(() => undefined));
      });
    });
    return stats;
  }

  /** Forgets all files if this replica has seen a new manifest. Returns the name of the newest. */
  private checkManifest(): string {
    const { name } = this.on.manifests.known;
    if (name !== this.manifest) this.slots.clear();
    this.manifest = name;
    return name;
  }

  private infoOf(listed: Listed | undefined, stat: Stat | undefined): FileInfo | undefined {
    if (!listed || !stat || !isSame(listed.stat, stat)) return undefined;
    return this.on.heads.hasRefuted(listed.info.path as FilePath) ? undefined : listed.info;
  }
}

/** The digest may be a view that keeps a whole record in memory. */
const apart = (info: FileInfo): FileInfo => ({ ...info, sha256: info.sha256 && new Uint8Array(info.sha256) });

const missingIn = (infos: readonly unknown[]): number[] => [...infos.keys()].filter((at) => !infos[at]);

const isRevision = (info: FileInfo | undefined): info is FileInfo => info?.type === "file" && info.revision > 0;

/** A coarse clock may hide a change from the ctime, so all that a listing shows is compared, too. */
const isSame = (one: Stat, other: Stat): boolean =>
  isUnchanged(one, other) &&
  one.type === other.type &&
  one.mode === other.mode &&
  one.links === other.links &&
  one.owner?.uid === other.owner?.uid &&
  one.owner?.gid === other.owner?.gid;
