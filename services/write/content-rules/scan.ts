import { ContentRejectedError } from "../../errors/index.js";
import type { Parsers } from "./parsers.js";
import { isOfType, type Rule, UNKNOWN_TYPE } from "./rule.js";
import { TextCheck } from "./text-check.js";

/** How many bytes tell the media type. Formats within ZIP need more than their first few. */
const HEAD_BYTES = 256 * 1024;

/** The checks that go along with the bytes of a content: its media type, and that it is text. */
export class Scan {
  private readonly text = new TextCheck();
  private readonly textRule: Rule | undefined;
  /** The first bytes; undefined when the media type is checked, or need not be. */
  private head: Uint8Array[] | undefined;
  private sizeBytes = 0;

  constructor(
    private readonly path: string,
    private readonly rules: readonly Rule[],
    private readonly parsers: Parsers,
    private readonly signal: AbortSignal,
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
    if (this.sizeBytes >= HEAD_BYTES) await this.checkType();
  }

  /** Reads as much from the start of a content as the checks need. */
  async read(chunks: () => AsyncIterable<Uint8Array>): Promise<void> {
    if (!this.wantsBytes) return;
    for await (const chunk of chunks()) {
      this.signal.throwIfAborted();
      await this.write(chunk);
      if (!this.wantsBytes) return;
    }
  }

  async end(): Promise<void> {
    this.checkText(undefined);
    await this.checkType();
  }

  private checkText(bytes: Uint8Array | undefined): void {
    if (!this.textRule) return;
    const violation = bytes ? this.text.write(bytes) : this.text.end();
    if (violation) throw new ContentRejectedError({ path: this.path, rule: this.textRule.name, ...violation });
  }

  private async checkType(): Promise<void> {
    if (!this.head) return;
    const head = Buffer.concat(this.head, Math.min(this.sizeBytes, HEAD_BYTES));
    this.head = undefined;
    const type = await this.parsers.use((parser) => parser.typeOf(head), this.signal);
    for (const { name, mediaTypes } of this.rules) {
      if (!mediaTypes || mediaTypes.some((wanted) => isOfType(type ?? UNKNOWN_TYPE, wanted))) continue;
      const problem = `its first bytes are those of ${type ?? "no known type"}, not of ${mediaTypes.join(" or ")}`;
      throw new ContentRejectedError({ path: this.path, rule: name, check: "mediaTypes", problem });
    }
  }
}
