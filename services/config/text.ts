/** Text as editors save it. The decoder lies in the client, which reads profiles and token files with it. */
export { FALSE_BLANK, falseBlankAdvice, TextError, textOf } from "@safefile/client/saved-text";
