/** A stored content is missing, or does not read back as it was written (I9). */
export class ContentCorruptError extends Error {
  constructor(
    readonly where: string,
    /** True if the corruption was detected late, so that bytes already returned to the reader may be wrong. */
    readonly isOfBytesRead = false,
  ) {
    super(`the stored content does not read back as it was written: ${where}`);
    this.name = "ContentCorruptError";
  }
}
