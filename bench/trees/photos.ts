import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";

/** So many have 1 GB. */
export const PHOTOS_USUAL = 1_200;
const BYTES_MIN = 100_000;
const BYTES_MAX = 3_000_000;
const DIRECTORIES = 30;
/** The fractions of its multiples spread evenly, so trees of all sizes have one mix. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

/** Files that do not compress, as photos do not. Their sizes are log-uniform, and each tree has new bytes. */
export class Photos {
  /** As `RealTree.write`. */
  write(root: string, count: number): { sizeBytes: number; file: string } {
    const written = { sizeBytes: 0, file: "" };
    for (let at = 0; at < count; at++) {
      const bytes = randomBytes(Math.floor(BYTES_MIN * (BYTES_MAX / BYTES_MIN) ** ((at * GOLDEN_RATIO) % 1)));
      written.file = path.join(root, `${at % DIRECTORIES}`, `${at}.jpg`);
      written.sizeBytes += bytes.length;
      mkdirSync(path.dirname(written.file), { recursive: true });
      writeFileSync(written.file, bytes);
    }
    return written;
  }
}
