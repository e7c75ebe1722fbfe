import { LRUCache } from "lru-cache";
import { asHint } from "../../model/async/hint.js";
import { type Audience, admitsNew, audienceOf } from "../../model/attributes/audience.js";
import { accessOf, type DirectoryAccess } from "../../model/attributes/directory-access.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { ancestorsOf, type FilePath, parentOf } from "../../model/paths/path.js";
import { changeOf, type OperationRecord } from "../../model/record.js";
import type { PastParts } from "../../past/dependencies.js";
import { withCaptures } from "../../past/lacking.js";
import type { SourceRevision } from "../../past/past-content.js";
import { ignoreUnknown, PastTree } from "../../past/past-tree.js";
import { LiveAudiences, privilegedUsers } from "../../read/query/live-audiences.js";
import { isOutside } from "../../read/query/timeline.js";
import { parentsIn } from "../../storage/journal/stored-parents.js";
import { PastDirectories } from "./past-directories.js";

const KEPT_MAX = 4_096;
const POINTS_MAX = 16;

type Source = Pick<SourceRevision, "path" | "revision" | "timeMs" | "parents">;
/** Whom each directory above an entry admitted at one time, from the top down. */
type Place = readonly Audience[];

/**
 * Finds who could reach an entry that a call brings back. The answer has an audience for each time at which the entry is
 * known to have been there, and is undefined if everybody could reach it. The times are tried in turn, until they cover
 * all who can reach the path now, so that the usual answer needs no further record.
 */
export class SourceAudiences {
  readonly live: LiveAudiences;
  private readonly recorded = new LRUCache<string, Map<FilePath, Audience>>(entriesAtMost(KEPT_MAX));
  private readonly before = new LRUCache<string, Promise<DirectoryAccess | undefined>>(entriesAtMost(KEPT_MAX));
  private readonly pasts = new LRUCache<number, Promise<PastDirectories>>(entriesAtMost(POINTS_MAX));
  private readonly startMs = Date.now();

  constructor(private readonly parts: PastParts) {
    this.live = new LiveAudiences(parts.volume);
  }

  /** For a restore in place: at its point, or else when the service replaced the revision. */
  async at(source: Source, past: PastDirectories): Promise<Audience[] | undefined> {
    const place = await this.placeAt(source, past);
    const ended = (await this.covers(source, [place], place)) ? undefined : await this.placeAtEnd(source);
    return audiencesOf(ended ? [place, ended] : [place]);
  }

  /** For a copy of the tree `top`. As with cp(1), the directories above that do not count. */
  async within(top: string, source: Source, past: PastDirectories): Promise<Audience[] | undefined> {
    return audiencesOf([await this.placeAt(source, past, top)]);
  }

  /** For an undo or a rollback, which have no point: when the revision was made, or else when it ended. */
  async of(source: Source): Promise<Audience[] | undefined> {
    const recorded = this.recordedWith(source);
    const made = directoriesAbove(source.path).map((each) => recorded.get(each));
    const places = made.includes(undefined) ? [] : [made as Place];
    if (places.length > 0 && (await this.covers(source, places, []))) return audiencesOf(places);
    return audiencesOf([...places, (await this.placeAtEnd(source)) ?? (await this.lastCapturedPlace(source))]);
  }

  /** Whether `places` admit all who can reach the path now. A directory that is missing will be as in `assumed`. */
  private async covers({ path }: Source, places: readonly Place[], assumed: Place): Promise<boolean> {
    const known = audiencesOf(places);
    if (!known) return true;
    const now: Audience[] = [];
    for (const [at, directory] of directoriesAbove(path).entries()) {
      const live = await this.live.directory(directory);
      now.push(live ? audienceOf(accessOf(live)) : (assumed[at] ?? []));
    }
    return !admitsNew(now.flat(), known, privilegedUsers());
  }

  private recordedWith({ path, parents }: Source): Map<FilePath, Audience> {
    const key = `${parents} ${parentOf(path)}`;
    const decode = () => parentsIn({ path, parents: parents ? Buffer.from(parents, "base64") : undefined });
    const found = this.recorded.get(key) ?? new Map(decode().map(([at, each]) => [at, audienceOf(accessOf(each))]));
    this.recorded.set(key, found);
    return found;
  }

  /** `trustsLive`: the entry was there at the point, so a directory that is unchanged since then tells. */
  private async placeAt(source: Source, past: PastDirectories, top = "", trustsLive = true): Promise<Place> {
    const recorded = this.recordedWith(source);
    const place: Audience[] = [];
    for (const directory of directoriesAbove(source.path, top)) {
      const { access, knownMs, isGuessed } = await past.at(directory);
      const isDoubtful = isGuessed || (!trustsLive && knownMs === past.point.timeMs);
      const own = isDoubtful || knownMs < source.timeMs ? recorded.get(directory) : undefined;
      place.push(own && !isDoubtful ? own : [...audienceOf(access), ...(own ?? [])]);
    }
    return place;
  }

  /** Undefined unless the service has replaced or removed the revision, and has recorded the directories then. */
  private async placeAtEnd({ path, revision }: Source): Promise<Place | undefined> {
    const next = revision > 0 ? await asHint(this.parts.revisions.find(path, revision + 1)) : undefined;
    if (!next || isOutside(next)) return undefined;
    const parents = parentsIn(changeOf(next.record, path) ?? { path });
    if (parents.length < ancestorsOf(path).length) return undefined;
    const place: Audience[] = [];
    for (const [directory, after] of parents)
      place.push(audienceOf(accessOf((next.record.large && (await this.beforeIn(next.record, directory))) || after)));
    return place;
  }

  /** The permissions that a large transaction has changed. Its changes record the new ones as their parents. */
  private beforeIn({ operation, timeMs }: OperationRecord, directory: FilePath): Promise<DirectoryAccess | undefined> {
    const { revisions } = this.parts;
    const find = async () => {
      for await (const { record } of revisions.back(directory, await revisions.head(directory))) {
        if (record.operation === operation) return changeOf(record, directory)?.directoryBefore;
        if (record.timeMs < timeMs) break;
      }
      return undefined;
    };
    const key = `${operation} ${directory}`;
    return this.before.get(key) ?? this.before.set(key, find().catch(ignoreUnknown)).get(key)!;
  }

  /** For a revision that another program has ended: the last state that had it. */
  private async lastCapturedPlace(source: Source): Promise<Place> {
    const { parts } = this;
    const next = await asHint(parts.revisions.find(source.path, source.revision + 1));
    const timeMs = (next?.record.timeMs ?? this.startMs) - 1;
    const open = async () => {
      const point = await withCaptures(
        { timeMs, askedMs: Date.now() },
        "",
        parts.archive.manifests.known.manifest.captures ?? [],
      );
      return new PastDirectories(new PastTree(parts, point, true), point, this.live);
    };
    const past = this.pasts.get(timeMs) ?? this.pasts.set(timeMs, open()).get(timeMs)!;
    return await this.placeAt(source, await past, "", false);
  }
}

const directoriesAbove = (path: FilePath, top = ""): FilePath[] =>
  ancestorsOf(path)
    .filter(({ length }) => length >= top.length)
    .reverse();

function audiencesOf(places: readonly Place[]): Audience[] | undefined {
  const audiences = places.map((place) => place.flat());
  return audiences.some(({ length }) => length === 0) ? undefined : audiences;
}
