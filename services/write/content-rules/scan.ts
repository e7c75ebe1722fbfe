import { ContentRejectedError } from "../../errors/index.js";
import type { ContentView, DetectedType } from "./parser/job.js";
import type { Asker, Parsers } from "./parsers.js";
import { isOfType, type Rule, UNKNOWN_TYPE } from "./rule.js";
import { TextCheck } from "./text-check.js";

/** The length of the prefix that suffices to detect most media types. */
const HEAD_BYTES = 256 * 1024;
/**
 * Some types need bytes beyond the prefix. This many bytes are read on each side of an offset that the detector
 * requests. Detection uses at most `PIECES_MAX` ranges.
 */
const AROUND_BYTES = 1024 * 1024;
const PIECES_MAX = 8;
/** The size that is reported to the detector while the real size of the content is still unknown. */
const LARGE_BYTES = 2 ** 50;

/** The streaming checks of a content: its media type, and that it is UTF-8 text. */
export class Scan {
  private readonly text = new TextCheck();
  private readonly textRule: Rule | undefined;
  /** Buffers the prefix for media type detection. Undefined once detection has run, or if no rule needs it. */
  private head: Uint8Array[] | undefined;
  private sizeBytes = 0;
  /** The prefix, kept for `checkWhole` if it was not enough to detect the media type. */
  private undecided: Uint8Array | undefined;

  constructor(
    private readonly path: string,
    private readonly rules: readonly Rule[],
    private readonly parsers: Parsers,
    private readonly asker: Asker,
  ) {
    this.textRule = rules.find(({ format }) => format);
    this.head = rules.some(({ mediaTypes }) => mediaTypes) ? [] : undefined;
  }

  /** False when further bytes cannot change the result. */
  get wantsBytes(): boolean {
    return this.textRule !== undefined || this.head !== undefined;
  }

  /** Takes the bytes at `offset`, and skips those that it has seen already. Throws CONTENT_REJECTED. */
  async write(chunk: Uint8Array, offset = this.sizeBytes): Promise<void> {
    const bytes = chunk.subarray(Math.max(0, this.sizeBytes - offset));
    if (bytes.length === 0) return;
    this.sizeBytes += bytes.length;
    this.head?.push(bytes);
    this.checkText(bytes);
    if (this.sizeBytes >= HEAD_BYTES) await this.checkHead(LARGE_BYTES);
  }

  /** Reads as much from the start of a content as the checks need. */
  async read(chunks: () => AsyncIterable<Uint8Array>): Promise<void> {
    if (!this.wantsBytes) return;
    for await (const chunk of chunks()) {
      this.asker.signal.throwIfAborted();
      await this.write(chunk);
      if (!this.wantsBytes) return;
    }
  }

  /**
   * Finishes the checks at the end of the content. Returns false if the prefix was not enough to detect the media type.
   * The caller must then call `checkWhole`.
   */
  async end(): Promise<boolean> {
    this.checkText(undefined);
    await this.checkHead(this.sizeBytes);
    return this.undecided === undefined;
  }

  /** Checks the media type of a content for which `end` has returned false. */
  async checkWhole(sizeBytes: number, chunks: () => AsyncIterable<Uint8Array>): Promise<void> {
    const pieces = [{ offset: 0, bytes: this.undecided as Uint8Array }];
    for (;;) {
      const { type, needs } = await this.detect({ sizeBytes, pieces });
      if (needs === undefined) return this.checkType(type);
      if (pieces.length === PIECES_MAX) return this.checkType((await this.detect({ sizeBytes: 0, pieces })).type);
      const offset = Math.max(0, needs - AROUND_BYTES);
      pieces.push({ offset, bytes: await this.piece(chunks(), offset, needs + AROUND_BYTES) });
    }
  }

  private async piece(chunks: AsyncIterable<Uint8Array>, start: number, end: number): Promise<Uint8Array> {
    const kept: Uint8Array[] = [];
    let at = 0;
    for await (const chunk of chunks) {
      this.asker.signal.throwIfAborted();
      if (at + chunk.length > start) kept.push(chunk.subarray(Math.max(0, start - at), end - at));
      at += chunk.length;
      if (at >= end) break;
    }
    return Buffer.concat(kept);
  }

  private checkText(bytes: Uint8Array | undefined): void {
    if (!this.textRule) return;
    const violation = bytes ? this.text.write(bytes) : this.text.end();
    if (violation) throw new ContentRejectedError({ path: this.path, rule: this.textRule.name, ...violation });
  }

  private async checkHead(sizeBytes: number): Promise<void> {
    if (!this.head) return;
    const head = Buffer.concat(this.head, Math.min(this.sizeBytes, HEAD_BYTES));
    this.head = undefined;
    const { type, needs } = await this.detect({ sizeBytes, pieces: [{ offset: 0, bytes: head }] });
    if (needs === undefined) this.checkType(type);
    else this.undecided = head;
  }

  private detect(view: ContentView): Promise<DetectedType> {
    // A prefix is searched only for signatures, which is quick whatever the size of the file.
    return this.parsers.use((parser) => parser.detect(view), this.asker, view.pieces.length === 1);
  }

  private checkType(type: string | undefined): void {
    for (const { name, mediaTypes } of this.rules) {
      if (!mediaTypes || mediaTypes.some((wanted) => isOfType(type ?? UNKNOWN_TYPE, wanted))) continue;
      const found = `its first bytes are those of ${type ?? "no known type"}, not of ${mediaTypes.join(" or ")}`;
      const problem = found + adviceOn(type);
      throw new ContentRejectedError({ path: this.path, rule: name, check: "mediaTypes", problem });
    }
  }
}

/** People expect the type that a name suggests, but formats of text have no signature to tell them apart. */
function adviceOn(type: string | undefined): string {
  if (type !== undefined && type !== "application/xml") return "";
  const why = type
    ? `All XML with a declaration, also SVG, counts as ${type}`
    : `Text without a signature, such as SVG or XML without a declaration, counts as ${UNKNOWN_TYPE}`;
  return `. ${why}. To allow such files, list their paths under the rule's except, or add that whole type to its mediaTypes`;
}
