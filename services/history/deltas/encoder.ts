/**
 * Computes the delta of a content against an earlier revision, its "base". A delta is a list of "runs": ranges that are
 * either copied from the base or stored literally. Shifted data is found through "anchors": positions that a rolling
 * hash selects, so that equal data has the same anchors at any offset.
 */

import { yieldIfDue } from "../../model/async/event-loop.js";
import { addRun, DELTA_CONTENT_BYTES_MIN, type Delta, type Run } from "../../model/delta.js";
import { firstIndex } from "../../model/search.js";
import { anchorsIn } from "../packs/chunker.js";
import { Anchors, keyAt } from "./anchors.js";
import type { DeltaBase } from "./delta-base.js";

/** Input is processed in windows of this size. A match extends backwards at most to the start of its window. */
const WINDOW_BYTES = 512 * 1024;
/**
 * The base is indexed densely within NEAR_BYTES of the position where the next match is expected. There, anchors are
 * about 2 ** NEAR_BITS bytes apart.
 */
const NEAR_BYTES = 512 * 1024;
const NEAR_BITS = 9;
const IN_PLACE_BYTES_MAX = 32 * 1024;
const PROOF_BYTES = 4096;
/** The whole base is indexed once this fraction of its size has gone unmatched since the last long match. */
const MISSED_SHARE = 1 / 256;
const LONG_BYTES = 64 * 1024;
/**
 * Limits the number of runs, since readers hold all of them in memory. The minimum length of a match doubles when the
 * delta has 2 * RUNS_STEP runs, and again after each further RUNS_STEP runs.
 */
const RUNS_STEP = 8 * 1024;
/** A delta must reuse this fraction of the smaller content. Below that, chunk deduplication does better. */
const BASE_SHARE_MIN = 1 / 4;
/**
 * A "jump" is a read of the base far from the expected position. A content may take JUMPS_MIN jumps, and one more for
 * each JUMP_BYTES of its size. Without a limit, a shuffled file could cost one block read per anchor.
 */
const JUMPS_MIN = 256;
const JUMP_BYTES = 128 * 1024;

const NO_BYTES = new Uint8Array();

/** The content should be stored whole: it shares too little with the base, or the base is unreadable. */
export class NoDeltaError extends Error {}

/** Receives the literal bytes in order. They are valid only during the call. */
export type OwnSink = (bytes: Uint8Array) => Promise<void> | void;

interface Window {
  readonly bytes: Uint8Array;
  /** The offsets of the anchors in `bytes`, computed when a search first needs them. */
  anchors?: readonly number[];
}

/** The start of an equal range: at offset `from` in the window, and at offset `position` in the base. */
interface Match {
  readonly from: number;
  readonly position: number;
}

/**
 * Encodes a new content as a delta in one pass: runs copied from a base, and literal ("own") bytes.
 *
 * Invariant: every copied range was compared byte for byte with verified data of the base. So the encoder computes no
 * digests, and packs need no chunk index. It follows the base while both are equal. After a mismatch it searches for
 * the next equal range of at least 256 bytes, cheapest method first:
 *
 * 1. At the same alignment. This finds an in-place edit, and costs one comparison.
 * 2. By the anchors within 512 KiB: positions where the chunker's rolling hash starts with nine zero bits. This finds
 *    an insertion or removal, and hashes about 2 MiB.
 * 3. By anchors of the whole base, once 1/256 of its size is unmatched. This finds long removals and moved parts. It
 *    hashes the whole base, and takes up to 10 MB of memory.
 */
export class DeltaEncoder {
  private readonly runs: Run<"own">[] = [];
  private readonly baseBytes: number;
  private readonly ownBytesMax: number;
  private readonly near: Anchors;
  private far: Anchors | undefined;
  /**
   * The offset in the base at which the next input byte is expected, if nothing was inserted or removed since the last
   * match.
   */
  private position = 0;
  private ownBytes = 0;
  private reusedBytes = 0;
  private missedBytes = 0;
  private jumpsLeft: number;

  /** `sizeBytes` is the expected size of the content. */
  constructor(
    private readonly deltaBase: DeltaBase,
    sizeBytes: number,
    private readonly onOwn: OwnSink,
  ) {
    this.baseBytes = deltaBase.content.sizeBytes;
    this.ownBytesMax = sizeBytes - BASE_SHARE_MIN * Math.min(sizeBytes, this.baseBytes);
    this.near = new Anchors(this.bytesAt, this.baseBytes, NEAR_BITS);
    this.jumpsLeft = JUMPS_MIN + sizeBytes / JUMP_BYTES;
  }

  /** Encodes the next bytes of the content, without retaining the buffer. Throws NoDeltaError. */
  async add(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length; at += WINDOW_BYTES)
      await this.addWindow({ bytes: bytes.subarray(at, at + WINDOW_BYTES) });
  }

  /** Throws NoDeltaError if nothing matched. */
  end(): Delta {
    if (this.reusedBytes === 0) throw new NoDeltaError();
    return { deltaBase: this.deltaBase.id, baseSha256: this.deltaBase.content.sha256, runs: this.runs };
  }

  private async addWindow(window: Window): Promise<void> {
    const { bytes } = window;
    for (let from = 0, isFound = false; from < bytes.length; ) {
      await yieldIfDue();
      const length = await this.equalBytes(bytes.subarray(from), this.position);
      const last = this.runs.at(-1);
      const goesOn = last && !last.source && last.offset + last.length === this.position;
      if (length > 0 && (isFound || goesOn || this.isWorth(length, bytes.length - from))) {
        this.copyFromBase(length);
        from += length;
        isFound = false;
        continue;
      }
      const match = await this.search(window, from);
      const to = match?.from ?? bytes.length;
      await this.keep(bytes.subarray(from, to));
      this.position = match?.position ?? this.position + to - from;
      [from, isFound] = [to, true];
    }
  }

  /** Whether a match of `length` bytes is worth a run, with `leftBytes` remaining in the window. */
  private isWorth(length: number, leftBytes: number): boolean {
    const bytesMin = DELTA_CONTENT_BYTES_MIN * 2 ** Math.max(0, Math.floor(this.runs.length / RUNS_STEP) - 1);
    return length >= Math.max(DELTA_CONTENT_BYTES_MIN, Math.min(bytesMin, leftBytes));
  }

  private copyFromBase(length: number): void {
    addRun(this.runs, { source: undefined, offset: this.position, length });
    this.position += length;
    this.reusedBytes += length;
    if (length >= LONG_BYTES) this.missedBytes = 0;
  }

  private async keep(bytes: Uint8Array): Promise<void> {
    addRun(this.runs, { source: "own", offset: this.ownBytes, length: bytes.length });
    this.ownBytes += bytes.length;
    this.missedBytes += bytes.length;
    if (this.ownBytes > this.ownBytesMax) throw new NoDeltaError();
    if (bytes.length > 0) await this.onOwn(bytes);
  }

  /** Finds the first range of the window, at or after `from`, that also occurs in the base. */
  private async search(window: Window, from: number): Promise<Match | undefined> {
    const { baseBytes, position } = this;
    if (!window.anchors) {
      const inPlace = await this.afterChangeInPlace(window.bytes, from);
      if (inPlace) return inPlace;
      window.anchors = anchorsIn(window.bytes, NEAR_BITS);
      await this.near.add(position - NEAR_BYTES, position + window.bytes.length - from + NEAR_BYTES);
    }
    const match = await this.firstMatch(window, from);
    const missedBytes = this.missedBytes + (match?.from ?? window.bytes.length) - from;
    // Do not index the whole base if nearly all of it has matched already, as after an append.
    const isUnrelated =
      Math.min(missedBytes, baseBytes - this.reusedBytes) >= Math.max(LONG_BYTES, MISSED_SHARE * baseBytes);
    if (this.far || !isUnrelated || baseBytes <= NEAR_BYTES) return match;
    this.far = Anchors.ofAll(this.bytesAt, baseBytes, NEAR_BITS);
    await this.far.add(0, baseBytes);
    return await this.firstMatch(window, from);
  }

  /**
   * Finds where matching resumes after a short in-place edit, by comparing at the same alignment. This is tried first,
   * because database files have many such edits, and computing anchors costs ten times as much as a comparison.
   */
  private async afterChangeInPlace(bytes: Uint8Array, from: number): Promise<Match | undefined> {
    const match = await this.firstMatch({ bytes: bytes.subarray(0, from + IN_PLACE_BYTES_MAX) }, from);
    if (!match) return undefined;
    const rest = bytes.subarray(match.from);
    const length = await this.equalBytes(rest, match.position);
    // Accept the match only if it is long and contains an anchor, which is a sign of varied data. Zeros and short
    // repeating patterns would match here even if the content had shifted.
    const isProof = length >= PROOF_BYTES && anchorsIn(rest.subarray(0, PROOF_BYTES), NEAR_BITS).length > 0;
    return isProof && this.isWorth(length, rest.length) ? match : undefined;
  }

  private async firstMatch({ bytes, anchors = [] }: Window, start: number): Promise<Match | undefined> {
    const shift = this.position - start;
    let next = firstIndex(anchors.length, (at) => anchors[at]! >= start);
    let old: Uint8Array = NO_BYTES;
    /**
     * Matches that were rejected as too short, so that they are not compared again. The key is the alignment (offset in
     * the base minus offset in the window), and the value is the offset in the window at which the match ends.
     */
    const refused = new Map<number, number>();
    /** How many bytes before this step are equal at the same alignment. */
    let equal = 0;
    for (let from = start; from < bytes.length; ) {
      if (old.length === 0 && from + shift < this.baseBytes) old = await this.bytesAt(from + shift);
      const stepBytes = Math.min(DELTA_CONTENT_BYTES_MIN, old.length || DELTA_CONTENT_BYTES_MIN, bytes.length - from);
      const proposed: Match[] = [];
      // Propose a match at the same alignment only once enough consecutive bytes are equal. Files of fixed-width
      // records have very many short equal ranges, and checking each as a proposal would be a hundred times slower.
      let head = 0;
      let tail = 0;
      while (head < stepBytes && old[head] === bytes[from + head]) head += 1;
      if (equal < DELTA_CONTENT_BYTES_MIN && equal + head >= DELTA_CONTENT_BYTES_MIN)
        proposed.push({ from: from - equal, position: from - equal + shift });
      while (head + tail < stepBytes && old[stepBytes - 1 - tail] === bytes[from + stepBytes - 1 - tail]) tail += 1;
      equal = head === stepBytes ? equal + head : tail;
      for (; anchors[next]! < from + stepBytes; next++) {
        const key = keyAt(bytes, anchors[next]!);
        const position = this.near.positionOf(key) ?? this.far?.positionOf(key);
        if (position !== undefined) proposed.push({ from: anchors[next]!, position });
      }
      for (const each of proposed) {
        const distance = each.position - each.from;
        if (each.from < (refused.get(distance) ?? 0)) continue;
        if (Math.abs(distance - shift) > 4 * NEAR_BYTES && this.jumpsLeft-- <= 0) continue;
        const after = await this.equalBytes(bytes.subarray(each.from), each.position);
        const before = after > 0 ? await this.equalBytesBefore(bytes.subarray(start, each.from), each.position) : 0;
        const match = { from: each.from - before, position: each.position - before };
        if (this.isWorth(before + after, bytes.length - match.from)) return match;
        refused.set(distance, each.from + after);
        await yieldIfDue();
      }
      // Checking a proposal calls `bytesAt`, which invalidates `old`.
      old = proposed.length > 0 ? NO_BYTES : old.subarray(stepBytes);
      from += stepBytes;
    }
    return undefined;
  }

  /** The length of the common prefix of `bytes` and the base from `position`. */
  private async equalBytes(bytes: Uint8Array, position: number): Promise<number> {
    let length = 0;
    while (length < bytes.length && position + length < this.baseBytes) {
      const old = await this.bytesAt(position + length);
      const compared = Math.min(old.length, bytes.length - length);
      const equal = commonPrefix(bytes.subarray(length, length + compared), old.subarray(0, compared));
      length += equal;
      if (equal < compared) break;
    }
    return length;
  }

  /** The length of the common suffix of `bytes` and the base up to `position`. */
  private async equalBytesBefore(bytes: Uint8Array, position: number): Promise<number> {
    const lengthMax = Math.min(bytes.length, position);
    let length = 0;
    for (let stepBytes = DELTA_CONTENT_BYTES_MIN; length < lengthMax; ) {
      const back = Math.min(lengthMax, length + stepBytes);
      const old = await this.bytesAt(position - back);
      const missingBytes = back - length - old.length;
      if (missingBytes <= 0) {
        while (length < back && old[back - length - 1] === bytes[bytes.length - length - 1]) length += 1;
        if (length < back) break;
      }
      // The comparison goes backwards, so it needs the end of the range first. If the read has stopped before that end,
      // shrink the step to the missing part. Otherwise double the step.
      stepBytes = missingBytes > 0 ? missingBytes : 2 * stepBytes;
    }
    return length;
  }

  /** Turns any read error into NoDeltaError: a bad base must not prevent storing the new content. */
  private readonly bytesAt = (position: number): Promise<Uint8Array> =>
    this.deltaBase.bytesAt(position).catch((cause: unknown) => {
      throw new NoDeltaError("the lender cannot be read", { cause });
    });
}

function commonPrefix(left: Uint8Array, right: Uint8Array): number {
  if (Buffer.compare(left, right) === 0) return left.length;
  let at = 0;
  for (const stepBytes of [16 * 1024, 512])
    while (Buffer.compare(left.subarray(at, at + stepBytes), right.subarray(at, at + stepBytes)) === 0) at += stepBytes;
  while (left[at] === right[at]) at += 1;
  return at;
}
