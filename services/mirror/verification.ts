import type { ListedPack } from "../history/manifest/manifest.js";
import { PackRefusedError } from "../history/packs/pack.js";
import { mirroredSegments } from "./audit-pieces.js";
import { ContentLists, listKeyOf, readList, withContents } from "./content-lists.js";
import type { MirrorDependencies } from "./dependencies.js";
import { isOutOfReach } from "./reader.js";
import { fileOfPack, filesOf, type MirrorFile, type StateName } from "./state.js";
import { MirrorFileMissingError, MirrorFileUnreadableError } from "./stores/store.js";

const PROGRESS_MS = 250;

/** How the message of a finding ends, if its repair has succeeded or failed. */
const OF_FILE = { repaired: "It was sent again.", left: "The volume has no copy of it." };
const OF_NEWEST = {
  ...OF_FILE,
  repaired: "A new state takes its place, and this one expires with the earlier states.",
};
const OF_EARLIER = {
  ...OF_FILE,
  left: "No other state needs this earlier one. It expires by itself, or with all earlier states by `safefile mirror prune`.",
};

export interface MirrorFinding {
  readonly key: string;
  readonly missing: boolean;
  readonly repaired: boolean;
  readonly message: string;
}

export interface MirrorCounts {
  states: number;
  files: number;
  bytes: number;
  bytesTotal: number;
  repaired: number;
  damaged: number;
}

export type MirrorEvent =
  | { readonly finding: MirrorFinding }
  | { readonly progress: MirrorCounts }
  | { readonly summary: MirrorCounts };

/** Repairs of the mirror. Each returns whether it has succeeded. */
export interface RepairActions {
  file(file: MirrorFile): Promise<boolean>;
  list(pack: ListedPack, files: readonly MirrorFile[]): Promise<boolean>;
  /** Uploads a new state (a mirrored manifest) to supersede the newest state, which is damaged. */
  newest(): Promise<boolean>;
  /** Sends a segment of the audit trail again, at least up to `sizeBytes`. */
  segment(place: string, sizeBytes: number): Promise<boolean>;
}

/** Limits a verification in the background. */
export interface Share {
  /** Whether to read this file. It is asked in ascending order of `key`, when the file before has been read. */
  takes(key: string, sizeBytes: number): boolean;
  /** Limits the rate. */
  read(sizeBytes: number): Promise<void>;
}

/** Reads the mirror back against its digests: the newest state or all of them, their files, and the audit trail. */
export class MirrorVerification {
  private readonly counts: MirrorCounts = { states: 0, files: 0, bytes: 0, bytesTotal: 0, repaired: 0, damaged: 0 };
  private reportedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly dependencies: MirrorDependencies,
    /** Undefined for a dry run. */
    private readonly repairActions: RepairActions | undefined,
    private readonly signal: AbortSignal,
    private readonly share?: Share,
  ) {}

  /** Verifies the newest readable state, or all states if `hasAll`. `names` lists the states, newest first. */
  async *run(names: readonly StateName[], hasAll: boolean): AsyncGenerator<MirrorEvent> {
    const { reader, store } = this.dependencies;
    const { counts, signal, share } = this;
    /** The files to verify, by key. Each is stored with the newest state that lists it. */
    const files = new Map<string, { file: MirrorFile; name: StateName }>();
    for (const name of names) {
      if (counts.states > 0 && !hasAll) break;
      try {
        const state = await reader.open(name, signal);
        // The shipper itself reports the files that it could not send, and those that are archived.
        const known = new Set(share && state.lost);
        const add = (file: MirrorFile) =>
          files.has(file.key) || known.has(file.key) || files.set(file.key, { file, name });
        const fresh = withContents(state.manifest.packs).filter((pack) => !files.has(fileOfPack(pack).key));
        filesOf(state).forEach(add);
        for (const pack of fresh) (yield* this.contentsOf(pack, name)).forEach(add);
        counts.states += 1;
      } catch (error) {
        const repair = async (repairActions: RepairActions) => name === names[0] && (await repairActions.newest());
        yield* this.found(name.key, error, name, repair, name === names[0] ? OF_NEWEST : OF_EARLIER);
      }
      yield* this.progress();
    }
    for (const { file } of files.values()) counts.bytesTotal += file.sizeBytes;
    const inventory = await reader.inventory(signal);
    for (const key of [...files.keys()].sort()) {
      const { file, name } = files.get(key)!;
      if (share && (inventory.get(key)?.isArchived || !share.takes(key, file.sizeBytes))) continue;
      const end = counts.bytes + file.sizeBytes;
      try {
        // Report an archived object even if it is readable now: a restore from the archive lasts only some days.
        if (inventory.get(file.key)?.isArchived) throw new MirrorFileUnreadableError(store.url, file.key, true);
        for await (const chunk of reader.read(file, signal)) {
          counts.bytes += chunk.length;
          await share?.read(chunk.length);
          yield* this.progress();
        }
      } catch (error) {
        yield* this.found(file.key, error, name, (repairActions) => repairActions.file(file));
      }
      counts.bytes = end;
      counts.files += 1;
    }
    yield* this.audit();
    yield { summary: counts };
  }

  /** Checks the list of a pack's content packs, and returns them. */
  private async *contentsOf(pack: ListedPack, state: StateName): AsyncGenerator<MirrorEvent, readonly MirrorFile[]> {
    const { reader, archive } = this.dependencies;
    try {
      return await readList(reader, pack, this.signal);
    } catch (error) {
      const { files, unknown } = await new ContentLists(reader, archive.packs, this.signal).of([pack]);
      const repair = async (actions: RepairActions) => unknown.length === 0 && (await actions.list(pack, files));
      yield* this.found(listKeyOf(pack), error, state, repair);
      return files;
    }
  }

  private async *audit(): AsyncGenerator<MirrorEvent> {
    const { reader, store } = this.dependencies;
    const segments = await mirroredSegments(store, this.signal);
    for (let segment of segments.sort((left, right) => (left.place < right.place ? -1 : 1))) {
      const { place } = segment;
      // The tilde sorts the audit trail after all other files.
      if (this.share?.takes(`~${place}`, segment.sizeBytes) === false) continue;
      await this.share?.read(segment.sizeBytes);
      let { bytes, problem } = await reader.segment(segment, this.signal);
      if (problem instanceof MirrorFileMissingError) {
        // A segment is stored as several files ("pieces"). The mirror's garbage collection may have merged or removed
        // them since the listing, so list again before reporting damage.
        const now = (await mirroredSegments(store, this.signal)).find((each) => each.place === place);
        if (!now) continue;
        segment = now;
        ({ bytes, problem } = await reader.segment(segment, this.signal));
      }
      const end = segment.pieces.reduce((most, { to }) => Math.max(most, to), 0);
      if (end > bytes.length) {
        const error = problem ?? new MirrorFileMissingError(`the piece of ${place} from byte ${bytes.length}`);
        yield* this.found(place, error, undefined, (repairActions) => repairActions.segment(place, end));
      }
      this.counts.files += 1;
      this.counts.bytes += bytes.length;
      this.counts.bytesTotal += bytes.length;
      yield* this.progress();
    }
  }

  private async *found(
    key: string,
    error: unknown,
    state: StateName | undefined,
    repair: (repairActions: RepairActions) => Promise<boolean>,
    endings = OF_FILE,
  ): AsyncGenerator<MirrorEvent> {
    const isLocked = error instanceof PackRefusedError;
    if (!isOutOfReach(error)) throw error;
    const missing = error instanceof MirrorFileMissingError;
    // A missing file is no damage if its state is gone too: garbage collection removes a state, and then its files.
    if (missing && state && !(await this.isKept(state))) return;
    const repaired = this.repairActions !== undefined && (await repair(this.repairActions));
    this.counts[repaired ? "repaired" : "damaged"] += 1;
    const said = error instanceof MirrorFileUnreadableError ? error.why : error.message.replace(/^the pack /, "");
    const what = "what" in error ? `${key} is damaged: ${error.what}` : said;
    const next = repaired ? ` ${endings.repaired}` : this.repairActions && !isLocked ? ` ${endings.left}` : "";
    yield { finding: { key, missing, repaired, message: `${what}.${next}` } };
  }

  private async isKept({ key }: StateName): Promise<boolean> {
    return (await this.dependencies.reader.names(this.signal, key.slice(0, -1))).some((each) => each.key === key);
  }

  private *progress(): Generator<MirrorEvent> {
    if (performance.now() - this.reportedMs < PROGRESS_MS) return;
    this.reportedMs = performance.now();
    yield { progress: { ...this.counts } };
  }
}
