import { Header } from "tar";
import { BLOCK_BYTES } from "../../model/pax.js";

/** Parses the tar header at the start of `bytes`; undefined if there is no valid one. */
export function headerOf(bytes: Buffer): Header | undefined {
  const block = bytes.subarray(0, BLOCK_BYTES);
  try {
    const header = new Header(block);
    return header.cksumValid && header.size !== undefined ? Object.assign(header, { block }) : undefined;
  } catch {
    // The library throws for a short block, and for a number in base 256 that is malformed or too large.
    return undefined;
  }
}
