import { jsonBytes } from "./text-file.js";

/**
 * Builds the text of a tool's answer, up to a size limit. The first string that is added is accepted even if it exceeds
 * the limit, so that paging always makes progress.
 */
export class BoundedText {
  text = "";
  private sizeBytes = 0;

  constructor(private readonly limitBytes: number) {}

  /** Returns false, and adds nothing, if the piece does not fit. */
  add(piece: string): boolean {
    const sizeBytes = this.sizeBytes + jsonBytes(piece);
    if (this.text !== "" && sizeBytes > this.limitBytes) return false;
    this.text += piece;
    this.sizeBytes = sizeBytes;
    return true;
  }
}
