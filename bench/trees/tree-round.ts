import { appendFile, mkdir } from "node:fs/promises";
import path from "node:path";
import { run, timed } from "../contenders/job.js";
import type { Restic } from "../contenders/restic.js";
import type { RealTree } from "./real-tree.js";
import { type Round, type RowName, rowOf } from "./rows.js";
import { assertSame, type Served } from "./served.js";

export interface Site {
  readonly served: Served;
  readonly restic: Restic;
  readonly tree: RealTree;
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
    const { served, wanted, tree } = this.site;
    const [top, snapshot] = [`${name}/tree`, ["--snapshot", name]];
    const needsTree = this.wants("restore", "to", "get", "export", "mv", "cp");
    const isSynced = wanted.has("sync") || (needsTree && !wanted.has("capture"));
    if (isSynced) await this.time("sync", this.live("tree"), "sync", source, top);
    if (isSynced && wanted.has("capture")) {
      // With bytes of its own: those of the source are stored already.
      tree.write(this.live("captured"), this.files);
      await this.time("capture", undefined, "capture", `${name}/captured`);
    } else if (wanted.has("capture")) {
      await mkdir(this.live(""));
      await run({ command: ["cp", "-r", source, this.live("tree")] });
      await this.time("capture", undefined, "capture", top);
    }
    if (this.wants("restore", "to", "get", "export")) await served.run("snapshot", "create", top, name);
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

  async peers(): Promise<void> {
    const { source, peerSeconds } = this;
    const { served, restic, wanted } = this.site;
    const peers = new Set([...wanted].map((row) => rowOf(row).peer));
    const repository = this.local("repository");
    if (peers.has("backup") || peers.has("restore")) {
      await served.settle();
      peerSeconds.backup = (await restic.backup(source, repository)).seconds;
    }
    if (peers.has("restore")) peerSeconds.restore = (await restic.restore(repository, this.local("restored"))).seconds;
    if (peers.has("link")) {
      const [first, second] = [this.local("release-1"), this.local("release-2")];
      await run({ command: ["cp", "-a", source, first] });
      await appendFile(this.file, "\n");
      await served.settle();
      const command = ["rsync", "-a", `--link-dest=${first}`, `${source}/`, second] as const;
      peerSeconds.link = (await timed(0, { command, synced: second })).seconds;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await run({ command: ["rm", "-rf", this.local(""), this.live("")] });
  }

  private async export(top: string): Promise<void> {
    const [archive, unpacked] = [this.local("tree.tar"), this.local("unpacked")];
    await this.time("export", undefined, "export", "--snapshot", this.name, "-o", archive, top);
    await mkdir(unpacked);
    await run({ command: ["tar", "-xf", archive, "-C", unpacked] });
    await assertSame(this.source, path.join(unpacked, top));
  }

  private async time(row: RowName, result: string | undefined, ...words: string[]): Promise<void> {
    await this.site.served.settle();
    this.rows[row] = await this.site.served.run(...words);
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
