import { randomBytes } from "node:crypto";
import { LRUCache } from "lru-cache";
import { RevisionCorruptError } from "../../errors/index.js";
import { until } from "../../model/async/waiting.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import { changeOf, type OperationRecord, type PathChange } from "../../model/record.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { succeeded, unless, type Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { ContentCorruptError, type Store } from "../objects/store.js";
import { endTurn, FIRST_TURN, takeTurn } from "./append-turns.js";
import { type Extension, extendFile, type InPlaceChange, isInPlace } from "./extend-file.js";
import { ignoreDamage } from "./heads.js";
import { committedName, fencedName, removeTree } from "./names.js";
import { addPayload, fencePayloads, type Payload, stagePayload } from "./payloads.js";
import { logRemedyOf } from "./remedy.js";
import { UnpublishedError } from "./unpublished.js";

/**
 * How long a new append is left to its own replica. A second publisher is safe, but may have to read the whole file.
 */
const OWNER_MS = 1_000;
const REMOVALS_MAX = 16;
/** How often a publisher begins again that others have fenced. It waits longer each time. */
const ATTEMPTS_MAX = 8;
const COMPARED_MAX = 1_000;

/**
 * Publishes appends in place (docs/internals/appends.md). Such an append commits by renaming its staged directory to
 * `committed/<op>`, its marker. While the marker exists, the live file may lack the new bytes, and no later change of
 * the path begins. Any replica may publish at any time, and repeat that.
 */
export class AppendPublisher {
  /** Appends whose files were compared. One that waits for space is retried at each heartbeat. */
  private readonly compared = new LRUCache<OperationId, true>({ max: COMPARED_MAX });
  /** This replica's running appends that it has not tried to publish yet. On a network volume they have no payload. */
  private readonly staged = new Map<OperationId, Payload | undefined>();

  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly store: Store,
  ) {}

  /** Prepares the first attempt to publish `operation`, in its staged directory. */
  async stage(operation: OperationId, directory: string, bytes: Uint8Array): Promise<AsyncDisposable> {
    const payload = this.volume.kind === "local" ? await stagePayload(this.volume, directory, bytes) : undefined;
    this.staged.set(operation, payload);
    return {
      [Symbol.asyncDispose]: async () => {
        if (this.staged.delete(operation)) await payload?.[Symbol.asyncDispose]();
      },
    };
  }

  /** Returns the error if the live file still lacks the bytes. `isOwn` is set for the operation's own call. */
  async publish(record: OperationRecord, isOwn: boolean): Promise<UnpublishedError | undefined> {
    const { operation } = record;
    const { path, revision } = record.changes[0] as PathChange;
    const isGone = async () => !(await this.isMarked(operation));
    const msMax = Math.min(OWNER_MS, record.timeMs + OWNER_MS - Date.now());
    if (!isOwn && (await until({ msMax, pauseMs: (attempt) => 2 * attempt }, isGone))) return undefined;
    const group = await this.groupOf(record);
    try {
      if (!isOwn) await this.volume.refresh(path);
      await this.write(operation, group, isOwn).catch((error: unknown) => {
        if (!(error instanceof ContentCorruptError)) throw error;
        // Waiting would block the path for ever. The file stays, and counts as another program's (I18).
        this.journals.onDamage(new RevisionCorruptError({ path, revision, where: error.where }, error));
      });
      await this.unmark(operation);
      return undefined;
    } catch (error) {
      if (await isGone().catch(() => false)) return undefined;
      const remedy = await logRemedyOf(this.volume, path, error);
      return new UnpublishedError(record, [path], error, remedy, group.slice(0, -1));
    }
  }

  private isMarked(operation: OperationId): Promise<boolean> {
    return this.volume.isThere(this.volume.control(committedName(operation)));
  }

  /** The records that commit with `leader`, oldest first and ending with its own, as far as they can be read. */
  private async groupOf(leader: OperationRecord): Promise<OperationRecord[]> {
    const { path } = leader.changes[0] as PathChange;
    const group: OperationRecord[] = [];
    for (let operation = leader.operation; operation !== NO_OPERATION; ) {
      const record = await this.journals.find(operation, path).catch(ignoreDamage);
      const change = record && changeOf(record, path);
      if (!record || !change || (record.leader ?? operation) !== leader.operation) break;
      group.unshift(record);
      operation = record.leader ? change.baseOperation : NO_OPERATION;
    }
    return group;
  }

  private async write(operation: OperationId, group: readonly OperationRecord[], isOwn: boolean): Promise<void> {
    const changes = group.flatMap((record) => record.changes);
    const change = changes.at(-1);
    if (!isInPlace(change)) throw new ContentCorruptError(`the record of ${operation}`);
    const inRecords = Buffer.concat(
      changes.flatMap(({ content }) => (content && "own" in content.body ? [content.body.own] : [])),
    );
    const isWhole = change.inPlace.offset + inRecords.length === change.content.sizeBytes;
    const bytes = isWhole ? inRecords : await addedBytes(this.store, change);
    const isGone = async () => !(await this.isMarked(operation));
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      if (await this.attempt(group.at(-1) as OperationRecord, change, bytes, isOwn)) return;
      // The wait is random, so that two publishers do not keep fencing each other.
      const msMax = attempt * OWNER_MS * (0.5 + randomBytes(1).readUInt8() / 256);
      if (await until({ msMax, pauseMs: (poll) => 10 * poll }, isGone)) return;
    }
    throw Object.assign(new Error("other replicas or programs keep interrupting the append"), { code: "EAGAIN" });
  }

  /** False if another publisher has fenced this attempt. */
  private async attempt({ operation }: OperationRecord, change: InPlaceChange, bytes: Uint8Array, isOwn: boolean) {
    const { volume } = this;
    const directory = committedName(operation);
    const staged = isOwn ? this.staged.get(operation) : undefined;
    const isFirst = isOwn && this.staged.delete(operation);
    const takesOver = !isFirst && volume.kind === "local";
    const add = () => unless(["ENOENT"], addPayload(volume, directory, bytes));
    await using payload = takesOver ? await orFromReserve(add) : staged;
    const turn = volume.kind === "local" ? undefined : isFirst ? FIRST_TURN : await takeTurn(volume, directory);
    if (!isFirst && !payload && !turn) return false;
    const extension: Extension = {
      ...{ change, bytes, directory, payload, turn, isFirst },
      isCompared: this.compared.has(operation),
      report: (error) => this.journals.onDamage(error),
    };
    try {
      if (takesOver) await fencePayloads(volume, directory, payload);
      return await extendFile(volume, extension);
    } catch (error) {
      if (turn) await endTurn(volume, directory, turn);
      throw error;
    } finally {
      if (extension.isCompared) this.compared.set(operation, true);
      else this.compared.delete(operation);
      if (payload) await succeeded(volume.unlink(volume.control(`${directory}/${payload.leaf}`)), ["ENOENT"]);
    }
  }

  /** Removes the marker, and fences the publishers that are still at work. */
  private async unmark(operation: OperationId): Promise<void> {
    const { volume } = this;
    const marker = committedName(operation);
    for (let attempt = 1; ; attempt++) {
      const removing = unless(["ENOENT"], volume.removeDirectory(volume.control(marker)));
      if (await succeeded(removing, attempt < REMOVALS_MAX ? ["ENOTEMPTY", "EEXIST"] : [])) return;
      if (volume.kind === "local") await fencePayloads(volume, marker);
      else {
        // Without its turns, the marker would tell a frozen first publisher to go on. So it loses its name first.
        const ended = `${fencedName(operation)}.turns`;
        await succeeded(volume.rename(volume.control(marker), volume.control(ended)), ["ENOENT"]);
        await removeTree(volume, ended);
      }
    }
  }
}

/** What an append, with the followers of its group, adds to the file. Throws ContentCorruptError. */
export async function addedBytes(store: Store, { content, inPlace }: InPlaceChange): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of store.read(content, inPlace.offset)) chunks.push(chunk);
  return Buffer.concat(chunks);
}
