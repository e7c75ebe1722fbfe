/**
 * Tells destruction, as by ransomware, from ordinary work by the first bytes of a file before and after a change.
 * Alarms and `--make-room` both rest on `damageOf` (docs/internals/alarms.md).
 */
import { isUtf8 } from "node:buffer";
import { extname } from "node:path/posix";
import { deflateRawSync } from "node:zlib";
import type { Damage, EvidenceKind } from "../../model/damage.js";

export const SAMPLE_BYTES = 4096;

/** The first SAMPLE_BYTES of a content. */
export interface ContentSample {
  readonly path: string;
  readonly bytes: Buffer;
}

export const DELETION: Damage = { kind: "deleted", evidence: [] };
export const EDITED: Damage = { kind: "edited", evidence: [] };

/**
 * What a content is, from the least worth to the most. All but the first may be somebody's work.
 *
 *     ruined     it shows evidence of damage
 *     opaque     no verdict: it has no known format, and does not compress
 *     unknown    no verdict: it has no known format, or does not resemble what it has replaced
 *     sound      an edit, or a new file of a known format
 */
export const VERDICTS = ["ruined", "opaque", "unknown", "sound"] as const;
export type Verdict = (typeof VERDICTS)[number];

/**
 * The magic numbers of common formats, in hex. A content that begins with one of them has not lost its type, which says
 * nothing about its other bytes. Do not list encrypted formats, or ransomware that uses them would go unnoticed.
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
export const TRANSIENT = /[._-](log|out|err|lock|pid|tmp|wal|shm|journal)$/;
/** The shortest sample whose compression ratio is meaningful. Shorter ones hardly compress, whatever they hold. */
const COMPRESSED_BYTES_MIN = 256;

const magicOf = (sample: Buffer): string | undefined => MAGIC.exec(sample.toString("hex", 0, 8))?.[0];
const hasMagic = (sample: Buffer): boolean => magicOf(sample) !== undefined;

/** Whether a sample looks like text: UTF-8, UTF-16 with a byte order mark, or a single-byte encoding. */
export function isText(sample: Buffer): boolean {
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

const isIncompressible = (sample: Buffer): boolean => ratioOf(sample) > 0.98;

const wordsOf = (sample: Buffer): Set<string> => new Set(sample.toString().match(/\p{L}+/gu));

function keepsWords(before: Buffer, after: Buffer): boolean {
  const old = wordsOf(before);
  const now = wordsOf(after);
  // A text without words, such as a table of numbers, is similar only to another text without words.
  if (old.size === 0) return now.size === 0;
  return [...old].filter((word) => now.has(word)).length >= old.size / 4;
}

function damageInPlace(path: string, before: Buffer, after: Buffer): Damage {
  if (after.length === 0)
    return TRANSIENT.test(path) ? { kind: "replaced", evidence: [] } : { kind: "emptied", evidence: ["EMPTIED"] };
  const evidence: EvidenceKind[] = [];
  if (before.length === 0) return { kind: "edited", evidence };
  const wasText = isText(before);
  if (!hasMagic(after) && (hasMagic(before) || (wasText && !isText(after)))) evidence.push("TYPE_LOST");
  if (isIncompressible(after) && ratioOf(before) < 0.8) evidence.push("INCOMPRESSIBLE");
  if (evidence.length > 0) return { kind: "ruined", evidence };
  const isRelated = wasText ? keepsWords(before, after) : before.subarray(0, 2).equals(after.subarray(0, 2));
  return { kind: isRelated ? "edited" : "replaced", evidence };
}

/** What has become of `before`. `after` is another content at its path, or at that of a possible successor. */
export function damageOf(before: ContentSample, after: ContentSample): Damage {
  if (before.path === after.path) return damageInPlace(before.path, before.bytes, after.bytes);
  const isSuffixed = after.path.startsWith(before.path);
  const magic = magicOf(after.bytes);
  // Another known format under another name is a conversion. The original counts as lost all the same.
  if (magic && magic !== magicOf(before.bytes)) return DELETION;
  const { kind, evidence } = damageInPlace(before.path, before.bytes, after.bytes);
  // A text under another name is a conversion, or unrelated. A byte order mark alone does not make a text.
  if (!isSuffixed && isText(after.bytes) && !evidence.includes("INCOMPRESSIBLE")) return DELETION;
  // A kept header does not explain a foreign suffix, as in `a.jpg.locked`.
  const isUnrelated = kind === "replaced" || (magic && extname(after.path) !== extname(before.path));
  const isRuined = kind === "ruined" || (isUnrelated && isSuffixed && after.bytes.length > 0);
  return isRuined ? { kind: "ruined", evidence: [...evidence, "NEW_SUFFIX"] } : DELETION;
}

/** Judges a content by the files that it may have replaced. */
export function verdictOf(content: ContentSample, originals: readonly ContentSample[]): Verdict {
  const { path, bytes } = content;
  const isReadable = hasMagic(bytes) || isText(bytes);
  const from = (kind: Damage["kind"]) => originals.filter((each) => damageOf(each, content).kind === kind);
  const ruined = from("ruined");
  // A text under a new suffix counts towards an alarm, but it may be a sidecar file such as `a.jpg.xmp`.
  // So does a known format that has stopped compressing, but it may have been saved with compression.
  if (!hasMagic(bytes) && ruined.some((each) => !isReadable || each.path === path)) return "ruined";
  if (from("edited").length > 0) return "sound";
  if (isReadable) return ruined.length + from("replaced").length > 0 ? "unknown" : "sound";
  return isIncompressible(bytes) ? "opaque" : "unknown";
}
