import { appendFile, mkdir } from "node:fs/promises";
import path from "node:path";
import { run, timed } from "../contenders/job.js";
import type { Restic } from "../contenders/restic.js";
import type { RealTree } from "./real-tree.js";
import { PEERS, type PeerName, type Round, type RowName, rowOf } from "./rows.js";
import { assertSame, progressOf, type Served } from "./served.js";

export interface Site {
  readonly served: Served;
  readonly restic: Restic | undefined;
  readonly tree: Pick<RealTree, "write">;
  /** Beside the volume, on the same file system. */
  readonly scratch: string;
  readonly wanted: ReadonlySet<RowName>;
}

/** Takes a new tree through the wanted commands and their peers. Each result is compared with the tree. */
export class TreeRound implements Round, AsyncDisposable {
  readonly rows: Round["rows"] = {};
  readonly peerSeconds: Round["peerSeconds"] = {};
  readonly sizeBytes: number;
  private readonly source: string;
  private readonly file: string;

  /** `name` is that of its directories and of its snapshot. */
  constructor(
    private readonly site: Site,
    private readonly name: string,
    private readonly files: number,
  ) {
    this.source = this.local("source");
    ({ sizeBytes: this.sizeBytes, file: this.file } = site.tree.write(this.source, files));
  }

  async commands(): Promise<void> {
    const { name, source } = this;
    const { served, wanted } = this.site;
    const top = `${name}/tree`;
    const snapshot = ["--snapshot", name];
    await this.store();
    if (this.wants("restore", "to", "get", "export") && !wanted.has("snapshot"))
      await served.run("snapshot", "create", top, name);
    if (wanted.has("get")) await this.time("get", this.local("got"), "get", "-r", ...snapshot, top, this.local("got"));
    if (wanted.has("export")) await this.export(top);
    const restore = ["restore", top, "--tree", ...snapshot];
    if (wanted.has("to")) await this.time("to", this.live("to"), ...restore, "--to", `${name}/to`);
    if (wanted.has("cp")) await this.time("cp", this.live("copy"), "cp", "-r", top, `${name}/copy`);
    if (wanted.has("restore")) {
      await run({ command: ["rm", "-r", this.live("tree")] });
      await this.time("restore", this.live("tree"), ...restore);
    }
    if (wanted.has("mv")) await this.time("mv", this.live("moved"), "mv", top, `${name}/moved`);
    if (wanted.has("deploy")) {
      await served.run("deploy", source, `${name}/site`);
      await appendFile(this.file, "\n");
      await this.time("deploy", `${this.live("site")}/`, "deploy", source, `${name}/site`);
    }
  }

  /** The first wanted row stores the source as `tree`. Each other gets new bytes, which the store has not seen. */
  private async store(): Promise<void> {
    const { name } = this;
    const rows = (["snapshot", "sync", "capture"] as const).filter((row) => this.wants(row));
    if (rows.length === 0 && this.wants("restore", "to", "get", "export", "mv", "cp")) rows.push("sync");
    for (const [at, row] of rows.entries()) {
      const directory = at === 0 ? "tree" : row;
      const top = `${name}/${directory}`;
      if (row === "sync") {
        const source = at === 0 ? this.source : this.local(row);
        if (at > 0) this.site.tree.write(source, this.files);
        await this.time(row, undefined, "sync", source, top);
        await assertSame(source, this.live(directory));
        continue;
      }
      await mkdir(this.live(""), { recursive: true });
      if (at === 0) await run({ command: ["cp", "-r", this.source, this.live(directory)] });
      else this.site.tree.write(this.live(directory), this.files);
      await this.time(row, undefined, ...(row === "capture" ? [row, top] : [row, "create", top, name]));
    }
  }

  async peers(): Promise<void> {
    const { source, peerSeconds } = this;
    const { served, restic, wanted } = this.site;
    const peers = new Set([...wanted].map((row) => rowOf(row).peer));
    const repository = this.local("repository");
    if (restic && (peers.has("backup") || peers.has("restore"))) {
      await served.settle();
      peerSeconds.backup = (await restic.backup(source, repository)).seconds;
    }
    if (restic && peers.has("restore"))
      peerSeconds.restore = (await restic.restore(repository, this.local("restored"))).seconds;
    if (peers.has("link")) {
      const first = this.local("release-1");
      const second = this.local("release-2");
      await run({ command: ["cp", "-a", source, first] });
      await appendFile(this.file, "\n");
      await served.settle();
      const command = ["rsync", "-a", `--link-dest=${first}`, `${source}/`, second] as const;
      peerSeconds.link = (await timed(0, { command, synced: second })).seconds;
    }
    for (const [peer, seconds] of Object.entries(peerSeconds))
      console.error(`${this.name}, ${PEERS[peer as PeerName]}: ${seconds.toFixed(2)} s`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await run({ command: ["rm", "-rf", this.local(""), this.live("")] });
  }

  private async export(top: string): Promise<void> {
    const archive = this.local("tree.tar");
    const unpacked = this.local("unpacked");
    await this.time("export", undefined, "export", "--snapshot", this.name, "-o", archive, top);
    await mkdir(unpacked);
    await run({ command: ["tar", "-xf", archive, "-C", unpacked] });
    await assertSame(this.source, path.join(unpacked, top));
  }

  private async time(row: RowName, result: string | undefined, ...words: string[]): Promise<void> {
    await this.site.served.settle();
    const cost = await this.site.served.run(...words);
    this.rows[row] = cost;
    console.error(`${this.name}, ${row}: ${progressOf(cost, this.files)}`);
    if (result) await assertSame(this.source, result);
  }

  private wants(...rows: RowName[]): boolean {
    return rows.some((row) => this.site.wanted.has(row));
  }

  private local(name: string): string {
    return path.join(this.site.scratch, this.name, name);
  }

  private live(name: string): string {
    return path.join(this.site.served.volume, this.name, name);
  }
}
