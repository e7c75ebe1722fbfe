/** Text as editors save it. The decoder lies in the client, which reads profiles and token files with it. */
export { TextError, textOf } from "@safefile/client/saved-text";
