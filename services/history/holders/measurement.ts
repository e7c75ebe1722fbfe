import { forEachInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { inPlace } from "../../model/delta.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { HistoryDependencies } from "../dependencies.js";
import { withoutExpired } from "../manifest/catalog-changes.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import type { Policy } from "../manifest/policy.js";
import { isDelta } from "../packs/pack.js";
import type { PackFile } from "../packs/pack-file.js";
import { Throttle } from "../packs/throttle.js";
import { Layouts, stepOf } from "../store/layouts.js";
import { PackShares } from "../store/pack-shares.js";
import { SharedBytes } from "../store/shared-bytes.js";
import { OvertakenError } from "../writers/new-pack.js";
import { DeltaReferences, type RankedRevision } from "./delta-references.js";
import type { Holder } from "./holders.js";
import { Holdings } from "./holdings.js";
import { JOURNALS, JournalChanges, type JournalContent } from "./journal-changes.js";
import { type HolderOf, type InPack, PathHolders } from "./path-holders.js";
import { ScanScope } from "./scan-scope.js";

/** The memory of the scans that wait for the references of other packs, and what it takes for each of their parts. */
const SCANNED_BYTES_MAX = 20 * 2 ** 20;
const BYTES_OF = { revision: 8, piece: 32, user: 200 };

export interface HoldingsRequest {
  /** Files or directories; "" is the whole volume. */
  readonly trees: readonly string[];
  /** The path under which the revisions of `path` are counted. */
  placeOf(path: FilePath, isDirectory: boolean): string;
  /**
   * Only what the caller may read is counted. Stored bytes depend on other paths, so they are measured only if that is
   * the whole volume.
   */
  readonly rights: { mayRead(path: string): boolean; mayReadAll(path: string): boolean };
  /** Policies to try in place of the volume's. */
  readonly policies?: readonly Policy[] | undefined;
  /** Goes by the clock, also after a forward jump. */
  readonly trustsClock?: boolean;
  /** Replaces REFERENCES_MAX. */
  readonly referencesMax?: number;
  readonly signal: AbortSignal;
}

/** Divides the history of some trees by place and by holder. It changes nothing, and takes no lock. */
export async function measureHoldings(dependencies: HistoryDependencies, request: HoldingsRequest): Promise<Holdings> {
  const { archive, time } = dependencies;
  const nowMs = time.nowMs + (request.trustsClock ? time.heldMs : 0);
  await archive.refresh();
  return await archive.withManifestRetry(async (known) => {
    const lasting = await withoutExpired(archive.manifests, known, nowMs);
    const manifest = { ...lasting, policies: request.policies ?? known.policies };
    return await new Measurement(dependencies, manifest, request, nowMs).run();
  });
}

/** Revisions in the trees that have the same place and holder. */
interface Placed {
  readonly place: string;
  readonly holder: Holder;
  revisions: number;
  revisionBytes: number;
}

/** A revision outside the trees. It gets a holder only if that matters. */
interface Outside {
  readonly place?: undefined;
  readonly path: FilePath;
  readonly revision: number;
  holder?: Holder;
}

/** The revisions of one pack. `shares` knows each by its index in `users`. */
interface PackUse {
  readonly shares: PackShares<number>;
  readonly users: readonly (Placed | Outside)[];
  readonly placed: readonly Placed[];
  /** The part of each revision in the bytes that are no contents. */
  readonly eachBytes: number;
  readonly memoryBytes: number;
}

/**
 * Each stored byte belongs to the places of the revisions that have it in their own pack, in equal shares. Its holder
 * is the first among those of all revisions that need it, in whichever tree: by deduplication, or through a delta. So
 * the bytes of a part are those that would be free if that part and all later ones were removed.
 *
 * In memory are the changes in the journals, the pieces of one pack, and a bounded number of heads, verdicts, scans and
 * references.
 */
class Measurement {
  private readonly unpacked: JournalChanges;
  private readonly paths: PathHolders;
  private readonly holdings: Holdings;
  private readonly throttle: Throttle;
  private readonly scope: ScanScope;
  private readonly seesStore: boolean;
  private readonly shows: (path: string) => boolean;

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly manifest: Manifest,
    private readonly request: HoldingsRequest,
    nowMs: number,
  ) {
    const { trees, rights, signal } = request;
    this.seesStore = rights.mayReadAll("");
    const isFree = trees.every((tree) => rights.mayReadAll(tree));
    this.shows = (path) => trees.some((tree) => isWithin(path, tree)) && (isFree || rights.mayRead(path));
    this.throttle = new Throttle(0, signal);
    this.scope = new ScanScope(dependencies.archive.packs, manifest, trees, this.throttle);
    this.unpacked = new JournalChanges(dependencies);
    const mayRead = (path: string): boolean => this.seesStore || rights.mayRead(path);
    this.paths = new PathHolders(dependencies, manifest, this.unpacked, { nowMs, throttle: this.throttle, mayRead });
    this.holdings = new Holdings(this.paths.holders.byRank);
  }

  async run(): Promise<Holdings> {
    const { manifest, request } = this;
    const { archive } = this.dependencies;
    await this.unpacked.read(manifest, request.signal);
    // Start over if the manifest has changed: a compaction may have moved records from the journals into a pack that
    // `manifest` lacks, and they would not be counted.
    if ((await archive.refresh()) !== manifest.generation) throw new OvertakenError();
    await this.scope.find(this.seesStore);
    await this.paths.prepare(this.scope.isWhole ? [""] : request.trees);
    const packs = new Map(this.scope.packs.map((pack) => [pack.name, pack]));
    const layouts = new Layouts(archive.packs, manifest);
    for (let left = [JOURNALS, ...packs.keys()]; left.length > 0; ) {
      const references = new DeltaReferences(
        layouts,
        (id) => this.paths.isSurelyLive(id),
        [...left],
        request.referencesMax,
      );
      const scanned = this.seesStore ? await this.findReferences(references) : new Map<string, PackUse>();
      for (const name of references.targets) {
        const pack = packs.get(name);
        if (pack) await this.addPack(pack, scanned.get(name) ?? (await this.scan(pack)), references);
        else await this.addJournals(references);
      }
      left = left.slice(references.targets.length);
    }
    return this.holdings;
  }

  /** Also returns the scans of some packs, which spares reading them twice. */
  private async findReferences(references: DeltaReferences): Promise<Map<string, PackUse>> {
    const young: RankedRevision[] = [];
    for (const [path, { contents }] of this.unpacked.paths) {
      await this.throttle.spend(0);
      const holderOf = await this.paths.of(path);
      for (const content of contents) young.push(ranked(path, content, holderOf(content.revision).rank));
    }
    await references.addAll(JOURNALS, young.reverse());
    const scanned = new Map<string, PackUse>();
    let roomLeft = SCANNED_BYTES_MAX;
    // No packed delta has its base in a journal.
    for (const pack of references.targets.some((name) => name !== JOURNALS) ? this.manifest.packs.toReversed() : []) {
      const isKept = roomLeft > 0 && references.targets.includes(pack.name);
      if (!isKept && !(await this.scope.hasDependents(pack))) continue;
      const use = await this.scan(pack, isKept, references);
      if (isKept) roomLeft -= use.memoryBytes;
      if (isKept && roomLeft > 0) scanned.set(pack.name, use);
    }
    await references.lookUp(true);
    return scanned;
  }

  private async addJournals(references: DeltaReferences): Promise<void> {
    const { holdings, unpacked } = this;
    for (const [path, { isDirectory, ranges, contents }] of unpacked.paths) {
      if (!this.shows(path)) continue;
      await this.throttle.spend(0);
      const place = this.request.placeOf(path, isDirectory);
      const holderOf = await this.paths.of(path);
      for (const { first, last } of ranges)
        for (let revision = first; revision <= last; revision++)
          holdings.add(place, holderOf(revision), { revisions: 1 });
      for (const content of contents) {
        const { key, revision, sizeBytes, ownBytes } = content;
        const holder = holderOf(revision);
        holdings.add(place, holder, { revisionBytes: sizeBytes });
        if (!this.seesStore || ownBytes === 0) continue;
        const shared = new SharedBytes<number>();
        shared.add(0, ownBytes, 0);
        this.divide(shared, [{ place, holder }], await unpacked.storedBytesOf(content), references.on(JOURNALS, key));
      }
    }
  }

  /** Reads the changes of a pack, for its use if `isUsed`, and for `references`. */
  private async scan(pack: ListedPack, isUsed = true, references?: DeltaReferences): Promise<PackUse> {
    const { packs } = this.dependencies.archive;
    const file = await packs.file(pack);
    const shares = new PackShares<number>(pack, file.blocks);
    const selects = await this.scope.blocksOf(pack, isUsed);
    const users: (Placed | Outside)[] = [];
    const placed: Placed[] = [];
    /** By place and rank. */
    const places = new Map<string, Record<number, Placed>>();
    const placedAt = (place: string, holder: Holder): Placed => {
      const ranks = places.get(place) ?? places.set(place, {}).get(place)!;
      ranks[holder.rank] ??= placed[placed.push({ place, holder, revisions: 0, revisionBytes: 0 }) - 1]!;
      return ranks[holder.rank]!;
    };
    let outside = 0;
    for await (const batch of packs.storedBatches(pack, { throttle: this.throttle, selects })) {
      for (const stored of batch) {
        const { changes } = stored;
        const path = changes[0]?.path;
        if (!path) continue;
        const isShown = isUsed && this.shows(path);
        const known = { pack, stored, changes };
        const isDependent = this.scope.isDependent(path);
        let holderOf = isShown ? (this.paths.atOnce(path, changes) ?? (await this.holdersOf(path, known))) : undefined;
        // Dependents come before their bases.
        for (const change of changes.toReversed())
          for (const { revision, content, body } of change.revisions.toReversed()) {
            if (
              content &&
              body !== "lost" &&
              references?.wants(path, revision, isDependent && isDelta(body) ? body.deltaBase : undefined)
            ) {
              holderOf ??= this.paths.atOnce(path, changes) ?? (await this.holdersOf(path, known));
              const { runs, deltaBase } = stepOf(body, content);
              const { rank } = holderOf(revision);
              references.add(pack.name, { path, revision, operation: change.operation, rank, runs, deltaBase });
              // One path may have a long chain of deltas.
              if (changes.length > 1) await yieldIfDue();
            }
            if (!isUsed || !(isShown || this.seesStore)) continue;
            const user = isShown
              ? placedAt(this.request.placeOf(path, change.isDirectory), holderOf!(revision))
              : undefined;
            if (user) {
              user.revisions += 1;
              user.revisionBytes += content?.sizeBytes ?? 0;
            } else outside += 1;
            if (this.seesStore) shares.add(body, users.push(user ?? { path, revision }) - 1);
          }
      }
      await references?.lookUp(false);
    }
    let memoryBytes = BYTES_OF.revision * users.length + BYTES_OF.user * (placed.length + outside);
    for (const shared of shares.sources.values()) memoryBytes += BYTES_OF.user + BYTES_OF.piece * shared.users.length;
    const eachBytes = this.seesStore ? (restPerRevision(file) ?? shares.restBytes / users.length) : 0;
    return { shares, users, placed, eachBytes, memoryBytes };
  }

  /** A path may take many lookups, and those in cached blocks do not yield. */
  private async holdersOf(path: FilePath, known?: InPack): Promise<HolderOf> {
    await yieldIfDue();
    return await this.paths.of(path, known);
  }

  private async addPack(pack: ListedPack, use: PackUse, references: DeltaReferences) {
    const { shares, users, placed, eachBytes } = use;
    await forEachInSlices(placed, ({ place, holder, revisions, revisionBytes }) =>
      this.holdings.add(place, holder, { revisions, revisionBytes, storedBytes: revisions * eachBytes }),
    );
    const isPlaced = (at: number): boolean => users[at]!.place !== undefined;
    const mayBeOutranked = (at: number): boolean => isPlaced(at) && users[at]!.holder !== this.paths.holders.live;
    for (const [source, shared] of shares.sources) {
      await this.throttle.spend(0);
      if (!shared.users.some(isPlaced)) continue;
      for (const at of shared.users.every(isPlaced) ? [] : shared.sharersWith(mayBeOutranked)) {
        const user = users[at]!;
        if (user.place === undefined) user.holder ??= (await this.holdersOf(user.path))(user.revision);
      }
      this.divide(shared, users, shares.bytesOf(source), references.on(pack.name, source));
    }
  }

  private divide(
    shared: SharedBytes<number>,
    users: readonly (Pick<Placed, "place" | "holder"> | Outside)[],
    storedBytes: number,
    references: readonly number[],
  ): void {
    const { byRank, expired } = this.paths.holders;
    const charge = (at: number, bytes: number, rank: number): void => {
      const { place } = users[at]!;
      if (place !== undefined) this.holdings.add(place, byRank.get(rank)!, { storedBytes: bytes });
    };
    shared.divide(storedBytes, charge, { rankOf: (at) => (users[at]!.holder ?? expired).rank, references });
  }
}

/** From the directory of a pack, the bytes beside its contents for each revision. Undefined if that does not tell. */
function restPerRevision({ ref, blocks, revisionCount }: PackFile): number | undefined {
  const used = new Set(blocks.flatMap(({ sources = [] }) => sources));
  const contentBytes = blocks.reduce((sum, { number, length }) => sum + (used.has(number) ? length : 0), 0);
  return revisionCount && (ref.sizeBytes - contentBytes) / revisionCount;
}

function ranked(
  path: FilePath,
  { key, revision, sizeBytes, isWhole, delta }: JournalContent,
  rank: number,
): RankedRevision {
  const source = { key, pack: undefined, block: 0 };
  const own = { path, revision, operation: undefined, rank, deltaBase: delta?.deltaBase };
  if (!delta) return { ...own, runs: [{ source, offset: 0, length: sizeBytes }] };
  if (isWhole) return { ...own, runs: inPlace(delta.runs, source), whole: source };
  return { ...own, runs: delta.runs.map((run) => ({ ...run, source: run.source && source })) };
}
