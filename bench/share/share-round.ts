import assert from "node:assert/strict";
import { mkdir, readdir, rename } from "node:fs/promises";
import path from "node:path";
import type { Incident, SafefileClient } from "@safefile/client";
import { PACKS_DIRECTORY } from "../../services/history/packs/pack.js";
import { run } from "../contenders/job.js";
import type { Cost } from "../trees/rows.js";
import type { Served } from "../trees/served.js";
import { isDamageWanted, type ShareRow } from "./rows.js";
import type { Share } from "./share.js";

/** Takes a share through damage, deletion and both restores at one replica, and checks each result. */
export class ShareRound {
  /** How many packs the history had before and after the prune. */
  packs: { readonly before: number; readonly after: number } | undefined;
  private readonly top: string;

  constructor(
    private readonly served: Served,
    private readonly client: SafefileClient,
    private readonly share: Share,
    /** Beside the volume, on the same file system. */
    private readonly scratch: string,
    private readonly onRow: (row: ShareRow, cost: Cost) => void,
  ) {
    this.top = path.relative(served.volume, share.root);
  }

  async run(wanted: ReadonlySet<ShareRow>): Promise<void> {
    const { served, share, top } = this;
    await this.time("snapshot", "snapshot", "create", top, "one");
    if (isDamageWanted(wanted)) {
      share.damage();
      await served.run("snapshot", "create", top, "two");
    }
    // It comes early, so that all later rows read merged packs.
    if (wanted.has("prune")) {
      const before = await this.countPacks();
      await this.time("prune", "prune", "/");
      this.packs = { before, after: await this.countPacks() };
    }
    if (wanted.has("diff"))
      assert.equal(filesIn(await this.time("diff", "diff", top, "--from", "one", "--to", "two")), share.damaged);
    if (wanted.has("deleted")) assert.equal(filesIn(await this.time("deleted", "ls", "-r", "--deleted", top)), 0);
    if (wanted.has("cure")) await this.restore("cure", "--delete-extra");
    if (wanted.has("export")) await this.export();
    if (wanted.has("deletion") || wanted.has("whole")) await rename(share.root, path.join(this.scratch, "deleted"));
    if (wanted.has("deletion")) {
      await this.closeAlarms();
      await this.time("deletion", "capture", top);
      assert((await this.alarms()).length > 0, "the deletion has opened no alarm");
    }
    if (wanted.has("whole")) await this.restore("whole");
    if (wanted.has("purge")) await this.purge();
  }

  private async restore(row: ShareRow, ...flags: string[]): Promise<void> {
    await this.time(row, "restore", this.top, "--snapshot", "one", "--keep-times", ...flags);
    this.share.check();
  }

  private async export(): Promise<void> {
    const unpacked = path.join(this.scratch, "exported");
    await this.time("export", "export", "--snapshot", "one", "-o", `${unpacked}.tar`, this.top);
    await mkdir(unpacked);
    await run({ command: ["tar", "-xf", `${unpacked}.tar`, "-C", unpacked] });
    this.share.check(path.join(unpacked, this.top));
  }

  /** The command fails if a revision remains. */
  private async purge(): Promise<void> {
    const { snapshots } = this.client;
    await this.closeAlarms();
    for (const { name } of await snapshots.list()) await snapshots.delete(name);
    await this.time("purge", "purge", "-r", "--keep-live", "--yes", this.top);
  }

  /** Returns what the command has printed. */
  private async time(row: ShareRow, ...words: string[]): Promise<string> {
    await this.served.settle();
    const { output, ...cost } = await this.served.run(...words);
    this.onRow(row, cost);
    return output;
  }

  private async alarms(): Promise<Incident[]> {
    return (await Array.fromAsync(this.client.incidents({ unresolvedOnly: true }))).filter(({ alarm }) => alarm);
  }

  private async closeAlarms(): Promise<void> {
    for (const { incidentId } of await this.alarms()) await this.served.run("close-incident", incidentId);
  }

  private async countPacks(): Promise<number> {
    const names = await readdir(path.join(this.served.volume, ".safefile", PACKS_DIRECTORY));
    return names.filter((name) => !name.endsWith(".heads")).length;
  }
}

const filesIn = (output: string): number => output.split("\n").filter((line) => line.includes("/file-")).length;
