import { jsonBytes } from "./text-file.js";

/** The text of an answer that grows piece by piece. The first piece always fits, so every answer gets further. */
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
