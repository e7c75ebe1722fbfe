/** A stored content is missing, or does not read back as it was written (I9). */
export class ContentCorruptError extends Error {
  constructor(
    readonly where: string,
    /** The damage may lie in bytes that the reader has got already. */
    readonly isOfBytesRead = false,
  ) {
    super(`the stored content does not read back as it was written: ${where}`);
    this.name = "ContentCorruptError";
  }
}
