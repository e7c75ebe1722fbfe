/**
 * Decodes text files in the encodings that editors produce. The client library has the decoder, for its profiles and
 * token files.
 */
export { FALSE_BLANK, falseBlankAdvice, TextError, textOf } from "@safefile/client/saved-text";
