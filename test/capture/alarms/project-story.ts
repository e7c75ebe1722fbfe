import { hash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { digestOf, filesIn, Story } from "../../restore/space/story.js";

const ELF = Buffer.from("7f454c46", "hex");
/** Each of these folders has enough files for an alarm. */
const FILES = { src: 20, node_modules: 12, build: 12 };
/** More than the stray losses that an alarm ignores. */
const BLOBS = 3;

/** A story whose share also has a project, with the ordinary work that opens alarms. */
export class ProjectStory extends Story {
  /** The digests of attacked files that show no evidence. An alarm may count them as ruined, but need not. */
  readonly disguised = new Set<string>();
  private branch = 0;

  constructor(
    private readonly share: string,
    seed: number,
  ) {
    super(`${share}/docs`, seed);
    for (const chore of ["checkout", "install", "build"] as const) this.chore(chore);
    this.fill("blobs", BLOBS, () => this.bytes(2_000).fill(1, 0, 2));
  }

  chore(kind = this.pick(["checkout", "install", "build", "remove dependencies", "clean"] as const)): void {
    const source = (at: number) => `export const value = read("part ${at}", ${this.branch});\n`.repeat(20);
    if (kind === "checkout") this.branch += 1;
    if (kind === "checkout") this.fill("src", FILES.src + (this.branch % 2), source);
    if (kind === "install") this.fill("node_modules", FILES.node_modules, (at) => `exports.part = ${at};\n`.repeat(20));
    if (kind === "build") this.fill("build", FILES.build, () => Buffer.concat([ELF, this.bytes(2_000)]));
    if (kind === "remove dependencies") this.fill("node_modules", 0, String);
    if (kind === "clean") this.fill("build", 0, String);
    this.told.push(kind);
  }

  /** Encrypts up to `count` sound files of a folder, in place or under a new suffix. */
  attack(folder: string, count = Infinity, suffix = this.pick(["", "", ".locked"])): void {
    const files = filesIn(`${this.share}/${folder}`).filter((each) => this.honest.has(digestOf(each)));
    for (const file of files.slice(0, count)) {
      const bytes = this.bytes(fs.statSync(file).size).fill(0x9c, 0, 2);
      // Random bytes in place of random bytes show no evidence.
      (folder === "app/blobs" ? this.disguised : this.ruined).add(hash("sha256", bytes));
      fs.writeFileSync(file + suffix, bytes);
      if (suffix) fs.rmSync(file);
    }
    this.told.push(`attack on ${Math.min(count, files.length)} in ${folder} ${suffix}`);
  }

  /** Makes a folder of the project anew. */
  private fill(folder: string, count: number, contentOf: (at: number) => Buffer | string): void {
    const directory = path.join(this.share, "app", folder);
    fs.rmSync(directory, { recursive: true, force: true });
    for (let at = 0; at < count; at++) {
      fs.mkdirSync(directory, { recursive: true });
      fs.writeFileSync(`${directory}/part${at}`, contentOf(at));
      this.honest.add(digestOf(`${directory}/part${at}`));
    }
  }
}
