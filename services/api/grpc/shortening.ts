/**
 * Shortens long values in errors. By default nginx accepts 4 KiB of trailers, and gRPC for Java and Python 8 KiB. With
 * more they end the call, or even the connection, and the caller never learns the outcome. A path alone may have 2 KiB,
 * and three times that in the percent-encoded message.
 */

/** Limit for the message and the details, as they are encoded. All other trailers have about 320 bytes. */
export const TRAILER_BYTES_MAX = 3_584;

/** One way to shorten an error. */
export interface Shortening {
  /** Shortens the message, or another text that contains values. */
  text(text: string): string;
  /** Shortens a value of the metadata. */
  value(value: string): string;
}

export const WHOLE: Shortening = { text: (text) => text, value: (value) => value };

const LONG_BYTES = 256;
const SHORT_BYTES = 160;

/**
 * Yields ever stronger ways to shorten an error whose metadata has `values`. The first changes nothing. The second
 * shortens long values where a text quotes them. The rest also truncate the metadata and the whole texts. With the
 * last, every error fits.
 */
export function* shortenings(values: Iterable<string>): Generator<Shortening> {
  yield WHOLE;
  // Replace the longest values first, because one path may contain another.
  const long = [...new Set(values)].filter((value) => Buffer.byteLength(value) > LONG_BYTES);
  long.sort((left, right) => right.length - left.length);
  const named = (text: string): string =>
    long.reduce((rest, value) => rest.replaceAll(value, () => shortened(value, SHORT_BYTES)), text);
  yield { text: named, value: WHOLE.value };
  for (const bytesMax of [1024, 512, LONG_BYTES, SHORT_BYTES, SHORT_BYTES / 2])
    yield { text: (text) => shortened(named(text), 2 * bytesMax), value: (value) => shortened(value, bytesMax) };
}

const GAP = "...";

/**
 * Cuts the middle out of `text`, to leave at most `bytesMax` bytes. The two ends of a path are the most informative.
 */
function shortened(text: string, bytesMax: number): string {
  const bytes = Buffer.from(text);
  if (bytes.length <= bytesMax) return text;
  const half = Math.floor((bytesMax - GAP.length) / 2);
  // A character that would be cut in two is left out.
  const start = bytes.subarray(0, startOf(bytes, half)).toString();
  return `${start}${GAP}${bytes.subarray(startOf(bytes, bytes.length - half, 1)).toString()}`;
}

/** The place nearest to `at` in the direction `step` at which a character of UTF-8 begins. */
function startOf(bytes: Uint8Array, at: number, step = -1): number {
  let found = at;
  while (((bytes[found] ?? 0) & 0xc0) === 0x80) found += step;
  return found;
}
