import { LRUCache } from "lru-cache";
import { asHint } from "../../model/async/hint.js";
import { type Audience, admitsNew, audienceOf } from "../../model/attributes/audience.js";
import { accessOf, type DirectoryAccess } from "../../model/attributes/directory-access.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { amongTrees } from "../../model/captured-state.js";
import { ancestorsOf, type FilePath, parentOf } from "../../model/paths/path.js";
import { changeOf, type OperationRecord } from "../../model/record.js";
import type { PastParts } from "../../past/dependencies.js";
import { withCaptures } from "../../past/lacking.js";
import type { SourceRevision } from "../../past/past-content.js";
import { ignoreUnknown, PastTree } from "../../past/past-tree.js";
import { hasNewUsers, LiveAudiences } from "../../read/query/live-audiences.js";
import { isOutside } from "../../read/query/timeline.js";
import { parentsIn } from "../../storage/journal/stored-parents.js";
import { PastDirectories } from "./past-directories.js";

const KEPT_MAX = 4_096;
const POINTS_MAX = 16;

type Source = Pick<SourceRevision, "path" | "revision" | "timeMs" | "parents" | "operation" | "foundMs">;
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
  private readonly pasts = new LRUCache<string, Promise<PastDirectories>>(entriesAtMost(POINTS_MAX));
  /** The last answer of `at` that needed nothing of its file. It holds for the other files of that directory. */
  private covering:
    | { readonly parent: string; readonly place: Place; readonly known: Audience[] | undefined }
    | undefined;
  private readonly startMs = Date.now();

  constructor(private readonly parts: PastParts) {
    this.live = new LiveAudiences(parts.volume);
  }

  /** For a restore in place: at its point, or else when the service replaced the revision. */
  async at(source: Source, past: PastDirectories): Promise<Audience[] | undefined> {
    const place = await this.placeAt(source, past);
    const parent = parentOf(source.path);
    const covering = this.covering;
    if (covering?.parent === parent && covering.place.every((each, at) => each === place[at])) return covering.known;
    const known = audiencesOf([place]);
    if (!known || (await this.covers(source, [place], place))) {
      this.covering = { parent, place, known };
      return known;
    }
    const ended = await this.placeAtEnd(source);
    return ended ? audiencesOf([place, ended]) : known;
  }

  /** For a copy of the tree `top`. As with cp(1), the directories above that do not count. */
  async within(top: string, source: Source, past: PastDirectories): Promise<Audience[] | undefined> {
    return audiencesOf([await this.placeAt(source, past, top)]);
  }

  /** For an undo or a rollback, which have no point: when the revision was made, and when it ended. */
  async of(source: Source): Promise<Audience[] | undefined> {
    const recorded = await this.recordedWith(source);
    const made = directoriesAbove(source.path).map((each) => recorded.get(each));
    const places = made.includes(undefined) ? [] : [made as Place];
    if (!audiencesOf(places)) return undefined;
    // Even if `places` cover all who can reach the path now: the undo may open its directories, too.
    const ended = await this.placeAtEnd(source);
    if (!ended && places.length > 0 && (await this.covers(source, places, []))) return audiencesOf(places);
    return audiencesOf([...places, ended ?? (await this.lastCapturedPlace(source))]);
  }

  /** Whether `places` admit all who can reach the path now. A directory that is missing will be as in `assumed`. */
  private async covers({ path }: Source, places: readonly Place[], assumed: Place): Promise<boolean> {
    const known = audiencesOf(places);
    if (!known) return true;
    const now: Audience[] = [];
    let live: DirectoryAccess | undefined;
    for (const [at, directory] of directoriesAbove(path).entries()) {
      if (live || at === 0) live = await this.live.directory(directory);
      now.push(live ? audienceOf(accessOf(live)) : (assumed[at] ?? []));
    }
    return !hasNewUsers(now.flat(), known);
  }

  private async recordedWith({ path, parents, operation, foundMs }: Source): Promise<Map<FilePath, Audience>> {
    const finder = operation && foundMs !== undefined ? { operation, timeMs: foundMs } : undefined;
    const key = `${finder?.operation} ${parents} ${parentOf(path)}`;
    const known = this.recorded.get(key);
    if (known) return known;
    const found = new Map<FilePath, Audience>();
    for (const [at, after] of parentsIn({ path, parents: parents ? Buffer.from(parents, "base64") : undefined }))
      found.set(at, audienceOf(accessOf((finder && (await this.beforeIn(finder, at))) || after)));
    this.recorded.set(key, found);
    return found;
  }

  /** `wasThere`: the entry is known to have been there at the point, so a directory that is unchanged since tells. */
  private async placeAt(source: Source, past: PastDirectories, top = "", wasThere = true): Promise<Place> {
    const recorded = await this.recordedWith(source);
    const place: Audience[] = [];
    for (const { path, audience, knownMs, live } of await past.above(source.path, top)) {
      const own = recorded.get(path);
      if (!own || (own.length === 0 && audience.length === 0)) place.push(audience);
      else if (!live || (live === "unchanged" && wasThere)) place.push(knownMs < source.timeMs ? own : audience);
      else {
        // Another program may have opened or closed it at any time, unless a change below it shows when.
        const seen = wasThere && admitsNew(audience, [own]) ? await past.seen.at(path) : undefined;
        const isLater = seen && seen.timeMs >= source.timeMs && seen.timeMs <= past.point.timeMs;
        place.push([...audience, ...(isLater ? audienceOf(accessOf(seen)) : own)]);
      }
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
      place.push(audienceOf(accessOf((await this.beforeIn(next.record, directory)) ?? after)));
    return place;
  }

  /** The permissions that an operation has changed. Its changes record the new ones as their parents. */
  private beforeIn(
    { operation, timeMs }: Pick<OperationRecord, "operation" | "timeMs">,
    directory: FilePath,
  ): Promise<DirectoryAccess | undefined> {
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
    const { manifests } = parts.archive;
    const trees = await manifests.catalogOf(manifests.known.manifest).capturesAbove(source.path);
    const open = async () => {
      const point = await withCaptures({ timeMs, askedMs: Date.now() }, "", amongTrees(trees));
      return new PastDirectories(parts, new PastTree(parts, point, true), point, this.live);
    };
    // The deepest of the trees stands for those above it.
    const key = `${timeMs} ${trees.at(-1)?.path}`;
    const past = this.pasts.get(key) ?? this.pasts.set(key, open()).get(key)!;
    return await this.placeAt(source, await past, "", false);
  }
}

const directoriesAbove = (path: FilePath): FilePath[] => ancestorsOf(path).reverse();

function audiencesOf(places: readonly Place[]): Audience[] | undefined {
  const isOpen = (place: Place): boolean => place.every(({ length }) => length === 0);
  return places.some(isOpen) ? undefined : places.map((place) => place.flat());
}
