import { moment } from "./format.js";

/** The fields of the API and the options of the command, by the names of the controls that set them. */
const CONTROLS: Readonly<Record<string, string>> = {
  target_path: "“Target”",
  as_of_time: "“As it was at”",
  as_of_snapshot: "The chosen snapshot",
  as_of_operation: "The chosen operation",
  "--as-of-operation": "“Capture, snapshot or time”",
  "--as-of": "“Capture, snapshot or time”",
  "--delete-extra": "“Make the tree as it was”",
  "--overwrite never": "“Bring back only deleted files”",
  "--keep-times": "“Keep modification times”",
  "--make-room --save-to DIRECTORY": "“Make room”",
  "--make-room": "“Make room”",
};

const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/;
/** Only whole words, so that a path with such a part stays as it is. */
const TERM = new RegExp(
  `(?<=^|[ (])(?:${Object.keys(CONTROLS).join("|")}|--[a-z][a-z-]*|\\d{4}-[\\d:.T-]+Z)(?=$| |[.,;:)](?: |$))`,
  "g",
);

/**
 * The service words its sentences for programs and the command. This names the page's controls in their place, says so
 * where only the command has an option, and gives times in the browser's zone, as the rest of the page does.
 */
export const inConsoleTerms = (text: string): string =>
  text.replace(TERM, (term) => {
    if (TIME.test(term)) return Number.isNaN(Date.parse(term)) ? term : moment(Date.parse(term));
    return CONTROLS[term] ?? (term.startsWith("--") ? `the command's option ${term}` : term);
  });
