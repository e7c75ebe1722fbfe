/**
 * To change a path, a writer takes the path's "baton": a file that records its owner and its newest change. A path that
 * has been idle has no baton, and is called "cold". Its next writer creates a blank baton, and then looks up the newest
 * change (the "head") here.
 */

import { SingleFlight } from "../../model/async/serial.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { ColdHead } from "../../storage/protocol/baton.js";
import type { ColdGuess, ColdPaths } from "../../storage/protocol/cold-paths.js";
import type { Incarnation } from "../../storage/protocol/incarnation.js";
import { threadVolumes } from "../../volume/thread/thread.js";
import type { Volume } from "../../volume/volume.js";
import { Claims } from "../claims/claims.js";
import { beginHistory } from "../manifest/first-manifest.js";
import type { Manifest } from "../manifest/manifest.js";
import { batonOfManifest } from "../manifest/manifests.js";
import { claimAt, isClaimed } from "../manifest/tree-claim.js";
import type { Archive } from "../store/archive.js";
import { cancelReservation, hasReservation } from "./reservation.js";

/** Looks up the newest revision of cold paths (those without a baton) in the manifest's head tables. */
export class ColdHeads implements ColdPaths {
  readonly claims: Claims;
  /** The name of the newest manifest that is known to be durable. */
  private durableName = "";
  /**
   * Whether this replica has registered as a member of the volume, and read the manifest afterwards. It must not write
   * before that, because barriers (barrier.ts) wait only for members.
   */
  private hasJoined = false;
  private readonly wait = new SingleFlight();

  constructor(
    private readonly volume: Volume,
    private readonly archive: Archive,
    private readonly incarnation: Pick<Incarnation, "enter">,
  ) {
    this.claims = new Claims(volume, archive);
  }

  private get known(): Manifest {
    return this.archive.manifests.known.manifest;
  }

  get barrier(): number {
    return this.known.barrier ?? 0;
  }

  /** Makes this replica a member, and gives a new volume its first manifest. Throws the error of a full volume. */
  async join(): Promise<void> {
    await this.incarnation.enter();
    await beginHistory(this.volume, this.archive.manifests);
    this.hasJoined = true;
  }

  /**
   * Creates the first manifest if a full volume has prevented that so far. A journal without a manifest would be taken
   * as evidence that the manifest is lost.
   */
  async beforeJournal(): Promise<void> {
    if (!this.hasJoined && !this.archive.manifests.known.name) await this.join();
  }

  waiting(): Promise<void> | undefined {
    return this.hasJoined ? undefined : this.wait.run(() => this.join());
  }

  refresh(): Promise<unknown> {
    return this.archive.manifests.current();
  }

  async headOf(path: FilePath): Promise<ColdHead> {
    return this.coldHeadOf(await this.archive.headOf(path));
  }

  async headsOf(paths: readonly FilePath[]): Promise<ColdHead[]> {
    return (await this.archive.headsOf(paths)).map((head) => this.coldHeadOf(head));
  }

  private coldHeadOf(head: HeadEntry | undefined): ColdHead {
    return { last: head?.operation ?? NO_OPERATION, epochFloor: this.known.epochFloor ?? 0, entry: head };
  }

  async headForWriter(path: FilePath): Promise<ColdHead> {
    const { manifests } = this.archive;
    /** Large transactions that this writer may bypass: they are blocked, but do not change this path. */
    const passed = new Set<OperationId>();
    const rivalIn = (manifest: Manifest): OperationId | undefined => claimAt(manifest, path, passed)?.operation;
    for (;;) {
      const { manifest } = await manifests.current();
      // If a large transaction has claimed a tree with this path, abort or finish that transaction. It may have checked
      // for batons before this writer created its blank baton, and so may not know of this writer.
      const rival = rivalIn(manifest);
      if (rival) {
        if (!(await this.claims.resolveFor([path], rival))) passed.add(rival);
        continue;
      }
      // For the same reason, cancel any reservation of this path (reservation.ts).
      if (hasReservation(manifest, path)) await cancelReservation(manifests, path);
      // Make the manifest durable, so that a power cut cannot undo the head on which this change builds. The same goes
      // for the absence of a head: the manifest may just have removed the path's whole history.
      if (manifests.known.name !== this.durableName) this.durableName = (await manifests.durable()).name;
      const { durableName } = this;
      const head = await this.headOf(path);
      if (manifests.known.name === durableName && !rivalIn(this.known)) return head;
    }
  }

  async guess(path: FilePath): Promise<ColdGuess | undefined> {
    const { manifests } = this.archive;
    const { name, manifest } = manifests.known;
    if (name !== this.durableName || hasReservation(manifest, path) || isClaimed(manifest, path)) return undefined;
    const witness = this.forFastPath(batonOfManifest(name));
    if (witness === undefined) return undefined;
    // Ignore a failure. The caller falls back to `headForWriter`, which reports it.
    const head = await this.headOf(path).catch(() => undefined);
    return head && manifests.known.name === name ? { ...head, witness } : undefined;
  }

  /**
   * `name` is a file that exists only while the cached manifest is current. Returns it in a form that the fast path
   * (the thread that commits small changes) can stat. That thread resolves relative names within `.safefile`, so it
   * gets an absolute path if the history is stored elsewhere. Returns undefined if the history is on a separate network
   * file system, where a stat could be stale.
   */
  private forFastPath(name: string): string | undefined {
    const { volume } = this;
    if (volume.roots?.history.kind === "network") return undefined;
    return volume.roots && threadVolumes.has(volume) ? volume.control(name).at : name;
  }

  mayBePacked(operation: OperationId): boolean {
    return this.archive.mayHave(operation);
  }
}
