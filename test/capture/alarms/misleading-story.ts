import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { brotliCompressSync, zstdCompressSync } from "node:zlib";
import { noise } from "../../history/packs/fixture.js";
import { digestOf, FOLDER_FILES, filesIn, Story } from "../../restore/space/story.js";

const INBOX_FILES = 5;
const HEADER_BYTES = 8;

/**
 * A story with events that mislead the classifier: moves between folders, archives, converted files, and damage that
 * keeps a header. They have two folders of their own, so that the others keep enough files for an alarm.
 */
export class MisleadingStory extends Story {
  /** The contents that are scrambled behind their headers. Unlike those in `ruined`, they may show no evidence. */
  readonly disguised = new Set<string>();

  constructor(
    private readonly share: string,
    seed: number,
  ) {
    super(share, seed);
    const text = (name: string) => `the text of ${name} in story ${seed}\n`.repeat(200);
    for (let at = 0; at < INBOX_FILES; at++) this.add(`${share}/inbox/letter${at}.txt`, text(`letter ${at}`));
    // There is only one scan, so that its damage is a small part of an accident.
    const photo = Buffer.concat([Buffer.from("ffd8ffe0", "hex"), noise(`scan ${seed}`, 5_000)]);
    if (this.random() < 0.5) this.add(`${share}/scans/scan.jpg`, photo);
    else this.add(`${share}/scans/scan.pdf`, `%PDF-1.4\n${text("a scan")}`);
  }

  override work(): void {
    const kind = this.pick(["move in", "move in", "move in", "move in", "copy in", "move out", "archive", "convert"]);
    const folders = ["a", "b", "c"].map((each) => `${this.share}/${each}`);
    const isHit = (each: string) => filesIn(each).filter((one) => this.honest.has(digestOf(one))).length < FOLDER_FILES;
    const folder = folders.find(isHit) ?? this.pick(folders);
    const inbox = `${this.share}/inbox`;
    const files =
      kind === "move out"
        ? filesIn(folder)
            .filter((each) => this.settled.has(each))
            .slice(FOLDER_FILES)
        : filesIn(inbox);
    const file = this.pick(files.filter((each) => this.honest.has(digestOf(each))));
    if (!file || this.random() < 0.2) {
      super.work();
      return;
    }
    const name = path.basename(file);
    const target = `${kind === "move out" ? inbox : folder}/${this.pick([name, `renamed-${name}`])}`;
    const bytes = fs.readFileSync(file);
    if (kind.startsWith("move")) fs.renameSync(file, target);
    if (kind === "copy in") this.add(`${folder}/${name}`, bytes);
    if (kind === "archive") this.add(`${target}.tar`, execFileSync("tar", ["c", "-C", path.dirname(file), name]));
    if (kind === "convert" && this.random() < 0.5) this.add(`${file}.zst`, zstdCompressSync(bytes));
    else if (kind === "convert") this.add(`${file}.br`, brotliCompressSync(bytes));
    fs.rmSync(file, { force: true });
    this.settled.delete(file);
    this.told.push(`${kind} ${path.relative(this.share, file)} (${path.basename(folder)})`);
  }

  override *wave(isLast: boolean): Generator<void> {
    if (isLast && this.random() < 0.4) {
      for (const file of filesIn(`${this.share}/scans`)) {
        const bytes = fs.readFileSync(file);
        fs.writeFileSync(file, bytes.fill(noise(digestOf(file), bytes.length), HEADER_BYTES));
        this.disguised.add(digestOf(file));
      }
      this.told.push("behind the header: all in scans");
    }
    // Most waves end after one folder, because a command that covers the whole share can miss nothing.
    for (const _ of super.wave(isLast)) {
      yield;
      if (this.random() < 0.8) return;
    }
  }

  private add(file: string, bytes: Buffer | string): void {
    fs.mkdirSync(path.dirname(file), { recursive: true });
    fs.writeFileSync(file, bytes);
    this.honest.add(digestOf(file));
  }
}
