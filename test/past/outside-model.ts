/** A seeded model of a tree that other programs and Safefile change in turn, and of what its past must answer. */
import { createHash } from "node:crypto";
import { chmodSync, lstatSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { SafefileClient } from "@safefile/client";
import { snapshotTree } from "../support/volume.js";

/** By path relative to the tree: "directory", or the type, the mode and the digest of the bytes or the target. */
export type Tree = ReadonlyMap<string, string>;

export const digestOf = (bytes: string | Uint8Array): string => createHash("sha256").update(bytes).digest("hex");

export async function treeAt(root: string): Promise<Tree> {
  const entries = [...(await snapshotTree(root))];
  return new Map(
    entries.map(([name, { type, mode, sha256 }]) => [
      name,
      type === "directory" ? type : `${type} ${Number.parseInt(mode, 8).toString(8)} ${sha256}`,
    ]),
  );
}

const NAMES = ["a", "b", "c"];
const above = (name: string): string[] =>
  name.split("/").flatMap((_, at, names) => (at > 0 ? names.slice(0, at).join("/") : []));

/** Few names, so that paths come, go and change their types often. */
export class OutsideModel {
  /** What the last capture saw, with the changes through Safefile since. It lacks the parents that those have made. */
  private known = new Map<string, string>();
  private contents = 0;
  /** What was done, for the message of a failure. */
  readonly steps: string[] = [];

  constructor(
    private seed: number,
    private readonly client: SafefileClient,
    private readonly volume: string,
    readonly tree: string,
  ) {
    mkdirSync(this.root);
    this.prepare();
  }

  get root(): string {
    return path.join(this.volume, this.tree);
  }

  /** What the past must answer for this moment. */
  get expected(): Tree {
    const parents = [...this.known.keys()].flatMap(above).map((name) => [name, "directory"] as const);
    return new Map([...parents, ...this.known]);
  }

  below(count: number): number {
    this.seed = (Math.imul(this.seed, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((this.seed / 2 ** 32) * count);
  }

  /** Call it after each complete capture. */
  async captured(): Promise<void> {
    this.steps.push("capture");
    this.known = new Map(await treeAt(this.root));
  }

  changeOutside(): void {
    const name = this.name();
    const other = this.name();
    const at = path.join(this.root, name);
    const from = path.join(this.root, other);
    const kind = (["write", "write", "write", "remove", "chmod", "mkdir", "link", "rename", "swap"] as const)[
      this.below(9)
    ];
    this.steps.push(`outside ${kind} ${name} ${kind === "rename" ? other : ""}`);
    if (kind === "chmod") return void (this.typeOf(name) === "file" && chmodSync(at, 0o600 + 0o10 * this.below(8)));
    if (
      kind === "rename" &&
      (!this.typeOf(other) || `${name}/`.startsWith(`${other}/`) || other.startsWith(`${name}/`))
    )
      return;
    for (const parent of above(name))
      if (this.typeOf(parent) !== "directory") {
        rmSync(path.join(this.root, parent), { force: true });
        mkdirSync(path.join(this.root, parent));
      }
    if (kind !== "write" || this.typeOf(name) !== "file") rmSync(at, { recursive: true, force: true });
    if (kind === "write") writeFileSync(at, this.content());
    else if (kind === "mkdir") mkdirSync(at);
    else if (kind === "link") symlinkSync(this.content(), at);
    else if (kind === "rename") renameSync(from, at);
    else if (kind === "swap") {
      // Its files are older than the points before it, and a new entry hides that the directory was renamed.
      renameSync(`${this.root}.next`, at);
      writeFileSync(path.join(at, "c"), this.content());
      this.prepare();
    }
  }

  /** Writes or deletes a file, unless the live tree or the model has another type on the way. */
  async changeInside(): Promise<void> {
    const name = this.name();
    const { expected } = this;
    const isFree = (each: string, type: string) =>
      [this.typeOf(each), expected.get(each)?.split(" ")[0]].every((found) => !found || found === type);
    if (!isFree(name, "file") || !above(name).every((each) => isFree(each, "directory"))) return;
    const isDeleted = this.typeOf(name) === "file" && this.below(3) === 0;
    this.steps.push(`inside ${isDeleted ? "delete" : "write"} ${name}`);
    if (isDeleted) {
      await this.client.remove(`${this.tree}/${name}`);
      this.known.delete(name);
      return;
    }
    const content = this.content();
    await this.client.write(`${this.tree}/${name}`, Buffer.from(content), { mode: 0o640 });
    this.known.set(name, `file 640 ${digestOf(content)}`);
  }

  private prepare(): void {
    mkdirSync(`${this.root}.next`);
    for (const name of ["a", "b"]) writeFileSync(path.join(`${this.root}.next`, name), this.content());
  }

  private name(): string {
    return Array.from({ length: 1 + this.below(3) }, () => NAMES[this.below(NAMES.length)]).join("/");
  }

  /** Of growing length: a write within a tick of the one before it must change the size. */
  private content(): string {
    return "x".repeat(++this.contents);
  }

  private typeOf(name: string): string | undefined {
    if (above(name).some((each) => this.typeOf(each) !== "directory")) return undefined;
    const stats = lstatSync(path.join(this.root, name), { throwIfNoEntry: false });
    return stats && (stats.isDirectory() ? "directory" : stats.isFile() ? "file" : "symlink");
  }
}
