import { buffer } from "node:stream/consumers";
import { isReason, type PathNote, type SnapshotProgress } from "@safefile/client";
import type { Rng } from "../../test/locks/leases/rng.js";
import { sha256Of } from "./content.js";
import { OUTSIDE } from "./external-writer.js";
import { SNAPSHOT_MS_MAX, type Span } from "./goals.js";
import { ERASED } from "./guards.js";
import type { Retrier } from "./retrier.js";
import { type Listing, SnapshotRecord } from "./snapshot-record.js";
import { Violation } from "./violation.js";

/** How many files of a snapshot are read completely each time. All others are compared by their hash. */
const CONTENTS = 24;
/** A snapshot that takes longer prints each of its further steps. */
const SLOW_MS = 30_000;

/** Takes snapshots of the whole volume under load, reads them back, and deletes the old ones. */
export class Snapshotter {
  readonly pictures: SnapshotRecord[] = [];
  deleted = 0;
  contents = 0;
  /** When each call began and ended, by the wall clock. */
  readonly calls: Span[] = [];
  /** For each snapshot, the trees that its capture has left out. */
  private readonly uncaptured = new Map<string, readonly string[]>();

  constructor(
    private readonly retrier: Retrier,
    private readonly rng: Rng,
    private readonly keepMs: number,
    /** The newest revision of each path that is acknowledged, or written from outside. */
    private readonly known: () => Promise<Map<string, number>>,
  ) {}

  async round(): Promise<void> {
    await this.take(`soak-${this.pictures.length + 1}`);
    for (const picture of this.kept) if (picture.madeMs + this.keepMs < Date.now()) await this.delete(picture);
  }

  /** The volume that `retrier` calls must have just the snapshots that were not deleted, each as it was at first. */
  async compareKept(retrier: Retrier): Promise<void> {
    const listed = await retrier.call("", (client, signal) => client.snapshots.list("", { signal }));
    // A capture that finds many changes takes a provisional snapshot of its own.
    const asked = listed.filter(({ role }) => !role);
    const [due, found] = [this.kept, asked].map((all) => all.map(({ name }) => name).join(", "));
    if (due !== found) throw Violation.at("", `the snapshots ${due}`, `${found}`);
    for (const picture of this.kept) await this.compare(picture, retrier);
  }

  private get kept(): SnapshotRecord[] {
    return this.pictures.slice(this.deleted);
  }

  private async take(name: string): Promise<void> {
    const floors = await this.known();
    const startMs = Date.now();
    let step = "";
    const onProgress = ({ captured, awaitedIncarnation }: SnapshotProgress): void => {
      const now = awaitedIncarnation ? `waits for ${awaitedIncarnation}` : captured ? "packs" : "captures";
      if (now !== step && Date.now() - startMs > SLOW_MS) {
        step = now;
        process.stderr.write(`snapshot ${name} ${step} after ${Math.round((Date.now() - startMs) / 1_000)} s\n`);
      }
    };
    const { snapshot } = await this.retrier.call(name, (client, signal) =>
      client.snapshots.create("", name, { requestId: name, signal, onProgress }),
    );
    const madeMs = Date.now();
    this.calls.push({ fromMs: startMs, toMs: madeMs });
    if (madeMs - startMs > SNAPSHOT_MS_MAX) process.stderr.write(`snapshot ${name} took ${madeMs - startMs} ms\n`);
    this.uncaptured.set(name, snapshot.uncapturedPaths);
    // Where its capture says that it left a file out, the last change from outside may be missing.
    for (const [path, revision] of floors)
      if (path.startsWith(OUTSIDE) && this.isLeftOut(name, path)) floors.set(path, Math.max(0, revision - 1));
    const picture = new SnapshotRecord(name, await this.listingOf(name, this.retrier), floors, madeMs);
    this.pictures.push(picture);
    await this.readSome(picture, this.retrier);
  }

  private async delete(picture: SnapshotRecord): Promise<void> {
    const { name } = picture;
    await this.compare(picture, this.retrier);
    await this.retrier.call(name, (client, signal) =>
      client.snapshots.delete(name, { signal }).catch((error: unknown) => {
        // An attempt whose answer was lost has deleted it.
        if (!isReason(error, "BACKUP_VERSION")) throw error;
      }),
    );
    this.deleted += 1;
    const listed = await this.retrier.call(name, (client, signal) => client.snapshots.list("", { signal }));
    if (listed.some((each) => each.name === name)) throw Violation.at(name, "it is deleted", "it is listed");
  }

  private async compare(picture: SnapshotRecord, retrier: Retrier): Promise<void> {
    const files = await this.listingOf(picture.name, retrier);
    for (const path of new Set([...picture.files.keys(), ...files.keys()])) {
      const [due, found] = [picture.files, files].map((each) => JSON.stringify(each.get(path) ?? "no file"));
      if (due !== found) throw Violation.at(path, `snapshot ${picture.name} had ${due}`, `${found}`);
    }
    await this.readSome(picture, retrier);
  }

  private async readSome({ name, files }: SnapshotRecord, retrier: Retrier): Promise<void> {
    const all = [...files];
    for (let left = Math.min(CONTENTS, all.length); left > 0; left--) {
      const [path, { sha256 }] = this.rng.of(all);
      const found = await retrier.call(path, async (client, signal) =>
        sha256Of(await buffer(await client.history.download(path, { snapshot: name }, { signal }))),
      );
      if (found !== sha256) throw Violation.at(path, `snapshot ${name} lists SHA-256 ${sha256}`, `SHA-256 ${found}`);
      this.contents += 1;
    }
  }

  private isLeftOut(snapshot: string, path: string): boolean {
    return (this.uncaptured.get(snapshot) ?? []).some((tree) => tree === "" || `${path}/`.startsWith(`${tree}/`));
  }

  private listingOf(snapshot: string, retrier: Retrier): Promise<Listing> {
    const onUnknown = ({ path, note }: PathNote): void => {
      if (!this.isLeftOut(snapshot, path)) throw Violation.at(path, `snapshot ${snapshot} knows it`, note);
    };
    return retrier.call(snapshot, async (client, signal) => {
      const files = new Map<string, { revision: number; sha256: string }>();
      const options = { recursive: true, signal, onUnknown };
      // An erasure takes its files out of the snapshots.
      for await (const { path, revision, sha256 } of client.history.list("", { snapshot }, options))
        if (sha256.length > 0 && !path.startsWith(`${ERASED}/`))
          files.set(path, { revision: Number(revision), sha256: Buffer.from(sha256).toString("hex") });
      return files;
    });
  }
}
