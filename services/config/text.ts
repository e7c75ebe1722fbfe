/**
 * Decodes text files in the encodings that editors produce. The decoder is re-exported from the client library, which
 * needs it for its own profiles and token files.
 */
export { FALSE_BLANK, falseBlankAdvice, TextError, textOf } from "@safefile/client/saved-text";
