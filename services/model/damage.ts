/**
 * Distinguishes destruction, as by ransomware, from ordinary edits by comparing the first bytes of a file before and
 * after a change (docs/internals/alarms.md).
 */
import { isUtf8 } from "node:buffer";
import { deflateRawSync } from "node:zlib";

/** How much of each content `damageOf` needs. */
export const SAMPLE_BYTES = 4096;

/**
 * How a file has lost its bytes, from the weakest sign of an accident to the surest. The array indexes are stored on
 * disk: do not reorder.
 *
 *     edited     its new content resembles the old one, or nothing shows that it does not
 *     deleted    no file has taken its place
 *     replaced   a text has lost most of its words, or a file of an unknown format begins differently
 *     emptied    it has no bytes left
 *     ruined     it has lost its type, has stopped compressing, or has another content under a new suffix
 */
export const LOSS_KINDS = ["edited", "deleted", "replaced", "emptied", "ruined"] as const;
export type LossKind = (typeof LOSS_KINDS)[number];

/** The signs that a change has destroyed a file. The array indexes are stored on disk: do not reorder. */
export const EVIDENCE_KINDS = ["TYPE_LOST", "INCOMPRESSIBLE", "NEW_SUFFIX", "EMPTIED"] as const;
export type EvidenceKind = (typeof EVIDENCE_KINDS)[number];

/** One sign of damage that an alarm reports, with the number of files that show it. It is stored as JSON. */
export interface Evidence {
  readonly kind: EvidenceKind | "DIRECTORY_LOST";
  readonly files: number;
  /** The deepest path at or above all these files. */
  readonly path: string;
  readonly example: string;
  readonly suffix: string;
}

export interface Damage {
  readonly kind: LossKind;
  readonly evidence: readonly EvidenceKind[];
}

/**
 * The magic numbers of common formats, in hex. If the new content begins with one of them, `damageOf` reports an
 * ordinary edit. Do not list encrypted formats, or ransomware that uses them would go unnoticed.
 */
const MAGIC = new RegExp(
  `^(${[
    "ffd8ff|89504e47|47494638|49492a00|4d4d002a|38425053", // JPEG, PNG, GIF, TIFF and raw photos, Photoshop
    "52494646|.{8}66747970|1a45dfa3|494433|4f676753|664c6143", // RIFF, MP4 and HEIF, Matroska, MP3, Ogg, FLAC
    "25504446|504b0304|504b0506|d0cf11e0|774f4646|774f4632", // PDF, ZIP and office files, older office files, fonts
    "1f8b08|425a68|fd377a58|28b52ffd|04224d18|377abcaf|52617221", // gzip, bzip2, xz, zstd, LZ4, 7z, RAR
    "7f454c46|4d5a9000|cffaedfe|cafebabe|0061736d|213c6172", // ELF, PE, Mach-O, Java, WebAssembly, ar
    "53514c69|50415231|89484446|934e554d|5041434b|514649fb", // SQLite, Parquet, HDF5, NumPy, Git packs, qcow
  ].join("|")})`,
);
/** Matches logs, lock files and the like. Programs routinely truncate them, so an empty one is no sign of damage. */
const TRANSIENT = /[._-](log|out|err|lock|pid|tmp|wal|shm|journal)$/;
/** The shortest sample whose compression ratio is meaningful. Shorter ones hardly compress, whatever they hold. */
const COMPRESSED_BYTES_MIN = 256;

export const hasMagic = (sample: Buffer): boolean => MAGIC.test(sample.toString("hex", 0, 8));

/** Whether a sample looks like text: UTF-8, UTF-16 with a byte order mark, or a single-byte encoding. */
function isText(sample: Buffer): boolean {
  if (/^(fffe|feff)/.test(sample.toString("hex", 0, 2))) return true;
  let controls = 0;
  let high = 0;
  for (const byte of sample) {
    if (byte < 7 || (byte > 13 && byte < 32 && byte !== 27)) controls += 1;
    if (byte > 127) high += 1;
  }
  if (controls > sample.length / 100) return false;
  // A short random sample may lack control characters by chance. So it must also be mostly ASCII, or valid UTF-8.
  return sample.length >= COMPRESSED_BYTES_MIN || high < sample.length / 4 || isUtf8(sample);
}

/** The compressed size as a share of the size. NaN for a sample that is too short to tell. */
const ratioOf = (sample: Buffer): number =>
  sample.length < COMPRESSED_BYTES_MIN ? Number.NaN : deflateRawSync(sample, { level: 1 }).length / sample.length;

const wordsOf = (sample: Buffer): Set<string> => new Set(sample.toString().match(/\p{L}+/gu));

function keepsWords(before: Buffer, after: Buffer): boolean {
  const old = wordsOf(before);
  const now = wordsOf(after);
  // A text without words, such as a table of numbers, is similar only to another text without words.
  if (old.size === 0) return now.size === 0;
  return [...old].filter((word) => now.has(word)).length >= old.size / 4;
}

/** Classifies a change of `path`. `before` and `after` are the first SAMPLE_BYTES of two different contents. */
export function damageOf(path: string, before: Buffer, after: Buffer): Damage {
  if (after.length === 0)
    return TRANSIENT.test(path) ? { kind: "replaced", evidence: [] } : { kind: "emptied", evidence: ["EMPTIED"] };
  const evidence: EvidenceKind[] = [];
  if (before.length === 0 || hasMagic(after)) return { kind: "edited", evidence };
  const wasText = isText(before);
  if (hasMagic(before) || (wasText && !isText(after))) evidence.push("TYPE_LOST");
  if (ratioOf(after) > 0.98 && ratioOf(before) < 0.8) evidence.push("INCOMPRESSIBLE");
  if (evidence.length > 0) return { kind: "ruined", evidence };
  const isRelated = wasText ? keepsWords(before, after) : before.subarray(0, 2).equals(after.subarray(0, 2));
  return { kind: isRelated ? "edited" : "replaced", evidence };
}
