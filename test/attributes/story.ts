/**
 * A seeded story of changes to two small trees, beside real users who read all the time. It defines a leak: a user reads
 * a content, although neither an earlier place of it, nor its source, nor a mode that a caller has named admitted that user.
 *
 * A *plain* action names its modes and places, or is that of another program, so whoever can read after it is admitted. A
 * *guarded* action restores or copies. It admits only those who can read its source.
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { setAcl } from "../support/rights.js";
import type { Reader } from "./reader.js";
import type { Site } from "./site.js";

/** Below each of the two trees. */
const DIRECTORIES = ["", "/x", "/x/y"];
const FILES = DIRECTORIES.flatMap((directory) => [`${directory}/f`, `${directory}/g`]);
const DIRECTORY_MODES = ["700", "750", "755", "755", "711"];
const FILE_MODES = ["644", "644", "644", "640", "600"];

export interface Readers {
  readonly member: Reader;
  /** The user whom the story's ACLs name. A local source has only modes, and for it that user counts as the group. */
  readonly named: Reader;
  readonly other: Reader;
  readonly namedUid: number;
}

type Texts = ReadonlyMap<string, string | undefined>;
/** The contents of all files, and the paths that each reader could read. */
type State = { readonly texts: Texts; readonly readable: ReadonlyMap<Reader, readonly string[]> };

export class Story {
  readonly told: string[] = [];
  private readonly random: () => number;
  private readonly trees: readonly [string, string];
  private readonly paths: readonly string[];
  private readonly all: readonly Reader[];
  private readonly admitted = new Set<string>();
  private readonly snapshots: (State & { readonly name: string; readonly tree: string })[] = [];
  private readonly calls: {
    readonly cause: string;
    readonly before: State;
    readonly after: State;
    readonly at: number;
  }[] = [];
  private state: State = { texts: new Map(), readable: new Map() };
  private count = 0;

  constructor(
    private readonly site: Site,
    private readonly readers: Readers,
    private readonly seed: number,
  ) {
    this.random = randomFrom(seed);
    this.trees = [`s${seed}a`, `s${seed}b`];
    this.paths = this.trees.flatMap((tree) => FILES.map((file) => tree + file));
    this.all = [readers.member, readers.named, readers.other];
  }

  async tell(actions: number): Promise<void> {
    for (const reader of this.all) await reader.watch(this.paths.map((path) => `${this.site.volume}/${path}`));
    for (const tree of this.trees) this.site.outside(this.treeScript(tree));
    await this.settle("plain");
    const { write, chmod, acl, remove, move, snapshot, restore, copy, upload, undo, rollback } = this.actions;
    const weighted = [write, write, write, chmod, chmod, chmod, acl, remove, move, snapshot, snapshot];
    weighted.push(restore, restore, copy, upload, upload, undo, undo, undo, rollback);
    while (this.told.length < actions) await this.pick(weighted)();
  }

  private pick<Each>(some: readonly Each[]): Each {
    return some[Math.floor(this.random() * some.length)] as Each;
  }

  private newText = (): string => `text-${this.seed}-${this.count++}`;
  private isThere = (path: string): boolean => existsSync(`${this.site.volume}/${path}`);
  private directory = (): string => this.pick(this.trees) + this.pick(DIRECTORIES);

  private treeScript(top: string): string {
    const files = FILES.filter(() => this.random() < 0.6);
    return [
      `mkdir -p ${top}/x/y`,
      ...files.map((file) => `echo -n ${this.newText()} >${top}${file}; chmod ${this.pick(FILE_MODES)} ${top}${file}`),
      ...DIRECTORIES.map((each) => `chmod ${this.pick(DIRECTORY_MODES)} ${top}${each}`),
    ].join("; ");
  }

  private async outside(script: string): Promise<void> {
    this.told.push(`$ ${script}`);
    this.site.outside(script);
    await this.settle("plain");
  }

  /** Runs a command that an undo can take back later. */
  private async call(kind: "plain" | "guarded", words: string, codes = [0]): Promise<number> {
    const label = `by=${this.seed}.${this.told.length}`;
    const before = this.state;
    const isLabelled = !/^(undo|snapshot|restore|import)/.test(words);
    const { code, said } = await this.site.run(isLabelled ? `${words} --label ${label}` : words);
    this.told.push(said.trim().replaceAll("\n", "\n    "));
    await this.settle(kind);
    assert(codes.includes(code ?? -1) && !/stays closed/.test(said), `left out: the command has ended with ${code}`);
    const cause = isLabelled ? `/ --label ${label}` : /safefile undo (--restore \w+)/.exec(said)?.[1];
    if (cause) this.calls.push({ cause, before, after: this.state, at: this.told.length });
    return code as number;
  }

  private async settle(kind: "plain" | "guarded"): Promise<void> {
    const readable = new Map<Reader, string[]>();
    for (const reader of this.all) {
      const { now, seen } = await reader.report();
      for (const text of seen.filter(Boolean)) {
        if (kind === "plain") this.admitted.add(`${reader.name} ${text}`);
        assert(
          this.admitted.has(`${reader.name} ${text}`),
          `leak: ${reader.name} has read ${text}, ${JSON.stringify(now)}`,
        );
      }
      readable.set(
        reader,
        Object.keys(now).map((path) => path.slice(this.site.volume.length + 1)),
      );
    }
    this.state = { texts: new Map(this.paths.map((path) => [path, this.site.textOf(path)])), readable };
    await this.site.tick();
  }

  private assertBack(texts: Iterable<readonly [string, string | undefined]>): void {
    for (const [path, text] of texts)
      if (text) assert.equal(this.site.textOf(path), text, `left out: ${path} is not back`);
  }

  /** Asserts that each reader can still read the requested files that it could read in the given state. */
  private assertReadable({ readable }: State, isAsked: (path: string) => boolean): void {
    for (const [reader, paths] of readable)
      for (const path of paths.filter(isAsked))
        assert(this.state.readable.get(reader)?.includes(path), `left out: ${reader.name} cannot read ${path} again`);
  }

  private readonly actions = {
    write: async () => {
      const path = this.pick(this.paths);
      const script = `echo -n ${this.newText()} >`;
      if (this.random() < 0.4) return await this.outside(`mkdir -p ${path.slice(0, -2)}; ${script}${path}`);
      this.site.locally(`${script}text`);
      await this.call("plain", `put text ${path}${this.random() < 0.3 ? ` --mode ${this.pick(FILE_MODES)}` : ""}`);
    },
    chmod: async () => {
      const [path, mode] = [this.directory(), this.pick(DIRECTORY_MODES)];
      if (!this.isThere(path)) return;
      if (this.random() < 0.4) return await this.outside(`chmod ${mode} ${path}`);
      const label = `${this.seed}.${this.told.length}`;
      const before = this.state;
      this.told.push(`ChangeTree ${path} ${mode} by=${label}`);
      await this.site.client.changeTree([{ action: "directory", path, mode: Number.parseInt(mode, 8) }], {
        labels: { by: label },
      });
      await this.settle("plain");
      this.calls.push({ cause: `/ --label by=${label}`, before, after: this.state, at: this.told.length });
    },
    acl: async () => {
      const [path, bits, others] = [this.directory(), this.pick([0, 5]), this.pick([0, 5])];
      if (!this.isThere(path)) return;
      this.told.push(`ACL of ${path}: named ${bits}, group 5, others ${others}`);
      const entries = [
        ["owner", 7],
        ["user", bits, this.readers.namedUid],
        ["group", 5],
        ["mask", 5],
        ["others", others],
      ] as const;
      await setAcl(`${this.site.volume}/${path}`, "access", entries);
      await this.settle("plain");
    },
    remove: async () => {
      const path =
        this.random() < 0.7 ? this.pick(this.paths) : this.pick(this.trees) + this.pick(DIRECTORIES.slice(1));
      if (!this.isThere(path)) return;
      await (this.random() < 0.4 ? this.outside(`rm -r ${path}`) : this.call("plain", `rm -r ${path}`));
    },
    move: async () => {
      const [from, to] = this.random() < 0.5 ? this.trees : [this.trees[1], this.trees[0]];
      const isFile = this.random() < 0.6;
      const part = this.pick(DIRECTORIES.slice(1));
      const [source, target] = isFile ? [this.pick(this.paths), this.pick(this.paths)] : [from + part, to + part];
      if (!this.isThere(source) || this.isThere(target) || !this.isThere(target.slice(0, -2))) return;
      await (this.random() < 0.3
        ? this.outside(`mv ${source} ${target}`)
        : this.call("plain", `mv ${source} ${target}`));
    },
    snapshot: async () => {
      const [tree, name] = [this.pick(this.trees), `n${this.seed}-${this.told.length}`];
      await this.call("guarded", `snapshot create ${tree} ${name}`);
      this.snapshots.push({ ...this.state, name, tree });
    },
    restore: async () => {
      if (this.snapshots.length === 0) return;
      const snapshot = this.pick(this.snapshots);
      const top = snapshot.tree + this.pick(["", "", "/x"]);
      const isAsked = (path: string) => path.startsWith(`${top}/`);
      const texts = [...snapshot.texts].filter(([path, text]) => isAsked(path) && text);
      if (texts.length === 0) return;
      await this.call(
        "guarded",
        `restore ${top} --tree --snapshot ${snapshot.name}${this.pick(["", " --delete-extra"])}`,
      );
      this.assertBack(texts);
      if (top === snapshot.tree) this.assertReadable(snapshot, isAsked);
    },
    copy: async () => {
      if (this.snapshots.length === 0) return;
      const { tree, name, texts } = this.pick(this.snapshots);
      const target = this.trees.find((each) => each !== tree) as string;
      await this.call("guarded", `restore ${tree} --tree --snapshot ${name} --to ${target}`);
      this.assertBack(FILES.map((file) => [target + file, texts.get(tree + file)]));
    },
    upload: async () => {
      const [source, target] = [`local${this.seed}-${this.told.length}`, this.pick(this.trees)];
      const script = this.treeScript(source);
      this.told.push(`local $ ${script}`);
      this.site.locally(`${script}; tar cf ${source}.tar -C ${source} .`);
      const paths = FILES.map((file) => `${this.site.local}/${source}${file}`);
      const { member, named, other } = this.readers;
      for (const [reader, as] of [
        [member, member],
        [named, member],
        [named, other],
        [other, other],
      ] as const)
        for (const text of Object.values(await as.look(paths))) this.admitted.add(`${reader.name} ${text}`);
      const ways = [`import ${source}.tar`, `sync ${source}`, `sync --delete ${source}`, `put -r ${source}/.`];
      const way = this.pick(ways);
      // As cp(1) does, `put` leaves a file that it replaces its own mode.
      const isOver = way.startsWith("put") && FILES.some((file) => this.isThere(target + file));
      await this.call("guarded", `${isOver ? ways[0] : way} ${target}`);
      this.assertBack(
        FILES.map((file, at) => [target + file, existsSync(paths[at]!) ? readFileSync(paths[at]!, "utf8") : undefined]),
      );
    },
    undo: async () => {
      const [call] = this.calls.splice(this.random() < 0.5 ? -1 : Math.floor(this.random() * this.calls.length), 1);
      if (!call) return;
      const isLast = call.at === this.told.length;
      // The undo of an earlier call leaves what has changed since, and then ends with 7. Without a change it ends with 3.
      const code = await this.call("guarded", `undo ${call.cause}`, [0, 3, 7]);
      if (!isLast) return;
      assert(code !== 7, "left out: the undo has failed");
      this.assertBack(call.before.texts);
      this.assertReadable(call.before, () => true);
    },
    rollback: async () => {
      const path = this.pick(this.paths);
      const revisions = await Array.fromAsync(this.site.client.revisions(path)).catch((error) => {
        if (error.status !== "NOT_FOUND") throw error;
        return [];
      });
      const withContent = revisions.filter(({ sizeBytes }) => sizeBytes > 0);
      if (withContent.length > 0)
        await this.call("guarded", `rollback ${path} ${this.pick(withContent).revision}`, [0, 7]);
    },
  };
}
