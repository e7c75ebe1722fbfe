/**
 * An incarnation is one run of a replica process. It registers on the volume with a member file, `incarnations/<id>`.
 * That file holds the process's `Identity`, and its timestamp serves as a heartbeat.
 */
import { ulid } from "ulid";
import { z } from "zod";
import { isRefusal, meaningOf } from "../../errors/index.js";
import { type IncarnationId, type OperationId, operationId, redoId } from "../../model/operation.js";
import type { Host } from "../../volume/process.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { codeOf, ignoreRefusal, type Name, type Roots, succeeded, type Volume } from "../../volume/volume.js";
import { atMember, memberName, membersOf, touchMember } from "../journal/members.js";
import { toClientError } from "./client-error.js";
import { FORMAT_VERSION } from "./format.js";
import { closedName, historyBeatName, probeName, stagingOf } from "./names.js";
import { innerDirectories, type StagingLayout } from "./staging.js";

const Identity = z.object({
  host: z.string(),
  bootId: z.string(),
  pidNamespace: z.string(),
  pid: z.number(),
  startTicks: z.string(),
  /** The format that the process writes. If absent, format 1. */
  format: z.number().optional(),
  /** Whether the process leaves a tombstone when it removes a schedule. Only records of format 3 have this field. */
  followsIndex: z.boolean().optional(),
  /** Whether the history is stored outside `.safefile/`. A repair needs this if the file `format` is lost. */
  hasHistoryRoot: z.boolean().optional(),
});

/**
 * One run of this replica. It gives out operation ids, and shows on the volume that the replica is alive.
 *
 *     kept off   the volume is full or read-only: only reads work, and every change and `beat` tries to `enter` again
 *        ↓       `enter` makes `incarnations/<id>`, then `staging/<id>`
 *     entered    operations may begin, and `beat` touches `incarnations/<id>`
 *        ↓       another replica finds this one silent for too long, and removes these names
 *     dead       `beat` returns false, and the process must end
 */
export class Incarnation {
  private sequence = 0;
  private isIdentified = false;
  private hasStaging = false;
  private controlInode: bigint | undefined;
  /** The error that made `enter` fail; undefined once it has succeeded. */
  private obstacle: unknown;
  private entering: Promise<void> | undefined;

  private constructor(
    private readonly volume: Volume,
    readonly id: IncarnationId,
    readonly host: Host,
    readonly layout: StagingLayout,
    private readonly beforeEntry: (() => Promise<void>) | undefined,
  ) {}

  /**
   * Starts an incarnation, and tries to register it. On a full or read-only volume, the replica serves only reads until
   * a later `enter` succeeds. Each attempt to enter first calls `beforeEntry`, and fails with it.
   */
  static async begin(
    volume: Volume,
    host: Host,
    layout: StagingLayout = "flat",
    beforeEntry?: () => Promise<void>,
  ): Promise<Incarnation> {
    const incarnation = new Incarnation(volume, ulid() as IncarnationId, host, layout, beforeEntry);
    await incarnation.enter().catch(ignoreRefusal);
    return incarnation;
  }

  get hasEntered(): boolean {
    return this.obstacle === undefined;
  }

  /**
   * Registers this incarnation by creating its member file and staging directory. Idempotent. Throws the volume's
   * error.
   */
  enter(): Promise<void> {
    this.entering ??= orFromReserve(() => this.makeNames()).then(
      () => {
        this.obstacle = undefined;
      },
      (error: unknown) => {
        this.obstacle = error;
        this.entering = undefined;
        throw error;
      },
    );
    return this.entering;
  }

  /**
   * Creates the member file first, and then the staging directory for temporary files. Crash recovery needs the boot id
   * in the member file to tell a starting incarnation's files from leftovers of a power cut.
   */
  private async makeNames(): Promise<void> {
    await this.beforeEntry?.();
    this.isIdentified ||= await this.identify(this.volume.control(memberName(this.id)));
    if (!this.isIdentified) throw new Error(".safefile/incarnations is missing, so the volume is damaged");
    await this.volume.syncDirectory(this.volume.control("incarnations"));
    // Never recreate the staging directory. Other replicas remove it to fence an incarnation that they declare dead.
    if (!this.hasStaging) await this.volume.makeDirectory(this.volume.control(stagingOf(this.id)));
    this.hasStaging = true;
    for (const inner of innerDirectories(this.layout, this.id))
      await succeeded(this.volume.makeDirectory(this.volume.control(inner)), ["EEXIST", "ENOENT"]);
  }

  /** Writes the member file at `name`. Returns false if its directory does not exist. */
  private async identify(name: Name): Promise<boolean> {
    const identity = JSON.stringify({
      ...this.host.identity,
      format: FORMAT_VERSION,
      ...(this.volume.roots && { hasHistoryRoot: true }),
    });
    try {
      return await succeeded(this.volume.createWith(name, identity, true), ["ENOENT"]);
    } catch (error) {
      await this.volume.unlink(name).catch(() => undefined);
      throw error;
    }
  }

  /**
   * Returns a new operation id. Throws until `enter` has succeeded: without the member file, other replicas could not
   * tell whether the process behind the operation is alive.
   */
  nextOperation(): OperationId {
    this.assertEntered();
    this.sequence += 1;
    return operationId(this.id, this.sequence);
  }

  nextRedo(): OperationId {
    this.assertEntered();
    this.sequence += 1;
    return redoId(this.id, this.sequence);
  }

  private assertEntered(): void {
    if (this.obstacle === undefined) return;
    const { obstacle } = this;
    // Retry the registration in the background, so that a later call succeeds if the volume has space again.
    this.enter().catch(() => undefined);
    throw toClientError(obstacle);
  }

  /** Renews the heartbeat on the volume; false when another replica has declared this one dead, so that it must end. */
  async beat(): Promise<boolean> {
    if (this.obstacle !== undefined) {
      await this.enter();
      return true;
    }
    const alive = await touchMember(this.volume, this.id);
    if (alive && this.volume.roots) await this.beatInHistory(this.volume.roots).catch(ignoreRefusal);
    const [firstToGo = stagingOf(this.id)] = innerDirectories(this.layout, this.id);
    return alive && (await this.volume.stat(this.volume.control(firstToGo))) !== undefined;
  }

  /**
   * Writes a second heartbeat if the history is stored in a separate directory. This reveals a hung mount of that
   * directory. It also warns a replica that starts on a copy of the volume that the history is already in use.
   */
  private async beatInHistory({ history }: Roots): Promise<void> {
    this.controlInode ??= (await this.volume.stat(this.volume.control(".")))?.inode ?? 0n;
    const name = history.control(historyBeatName(this.id, this.controlInode));
    if (await succeeded(history.touch(name), ["ENOENT"])) return;
    await succeeded(history.createWith(name, "", false), ["EEXIST", "ENOENT"]);
  }

  /**
   * Probes whether the volume accepts writes, by making a hard link. A read would not do: a network file system may
   * serve it from a cache while the server is down. The caller counts the silence of other replicas only while this
   * probe succeeds, because they cannot write heartbeats otherwise.
   */
  async reachesVolume(): Promise<boolean> {
    const probe = this.volume.control(probeName(this.id));
    const link = (): Promise<void> => this.volume.link(this.volume.control("format"), probe);
    try {
      // An interrupted earlier probe may have left the link behind. Remove it and link again.
      if (!(await succeeded(link(), ["EEXIST"]))) {
        await this.volume.unlink(probe);
        await link();
      }
      await this.volume.unlink(probe);
      // Probe the history directory, too. If it hangs, other replicas cannot send heartbeats, and must not be declared
      // dead.
      if (this.volume.roots) await this.beatInHistory(this.volume.roots).catch(ignoreRefusal);
      return true;
    } catch (error) {
      const code = codeOf(error);
      // A full volume counts as reachable, since heartbeats need no space. A read-only volume does not, since no
      // replica can write a heartbeat there.
      return isRefusal(code) && meaningOf(code ?? "") !== "readOnly";
    }
  }
}

/** Whether no incarnation but `own` may be alive: all others have ended and been closed. */
export async function isAlone(volume: Volume, own: string): Promise<boolean> {
  return (await membersOf(volume)).every((incarnation) => incarnation === own);
}

/** The process that runs, or ran, as `incarnation`; undefined when its file is gone or cannot be read. */
export async function identityOf(
  volume: Volume,
  incarnation: IncarnationId,
): Promise<z.infer<typeof Identity> | undefined> {
  const text =
    (await atMember(volume, incarnation, (name) => volume.readSmall(name))) ??
    (await volume.readSmall(volume.control(closedName(incarnation))));
  if (!text) return undefined;
  try {
    return Identity.parse(JSON.parse(text));
  } catch {
    return undefined; // torn by a power cut: only its silence can show that it is dead
  }
}
