import { jsonBytes, PART_BYTES } from "./text-file.js";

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

/** The answer with the most of `total` items that fits into a part. It has at least one, so that paging makes progress. */
export function fitted<Answer>(total: number, answerOf: (count: number) => Answer): Answer {
  for (let count = total; ; count--) {
    const answer = answerOf(count);
    if (count <= 1 || fits(answer)) return answer;
  }
}

export const fits = (answer: unknown): boolean => Buffer.byteLength(JSON.stringify(answer)) <= PART_BYTES;
