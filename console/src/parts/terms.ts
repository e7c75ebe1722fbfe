import type { DescMessage } from "@bufbuild/protobuf";
import { METHODS } from "../data/methods.js";
import { moment } from "./format.js";

/** The fields of the API and the options of the command, by the names of the controls that set them. */
const CONTROLS: Readonly<Record<string, string>> = {
  target_path: "“Target”",
  as_of_time: "“As it was at”",
  as_of_snapshot: "The chosen snapshot",
  as_of_operation: "The chosen operation",
  "point.time": "“As it was at”",
  "point.snapshot": "The chosen snapshot",
  "point.operation": "The chosen operation",
  "undo.identity": "“Caller”",
  "undo.since_time": "“From”",
  "undo.until_time": "“Until”",
  since_time: "“From”",
  start_time: "“From”",
  end_time: "“Until”",
  delete_extra: "“Make the tree as it was”",
  keep_times: "“Keep modification times”",
  make_room: "“Make room”",
  "--as-of-operation": "“Capture, snapshot or time”",
  "--as-of": "“Capture, snapshot or time”",
  "--delete-extra": "“Make the tree as it was”",
  "--overwrite never": "“Bring back only deleted files”",
  "--keep-times": "“Keep modification times”",
  "--make-room --save-to DIRECTORY": "“Make room”",
  "--make-room": "“Make room”",
};

/** Every message of the API. Iteration of a set also visits what is added meanwhile. */
const MESSAGES = new Set(METHODS.flatMap(({ input, output }) => [input, output]));
for (const { fields } of MESSAGES) for (const { message } of fields) if (message) MESSAGES.add(message);

/** Whether `names` lead from a message to one of its fields, as "undo" and "identity" do. */
function isField(message: DescMessage | undefined, [first, ...rest]: readonly string[]): boolean {
  const field = message?.fields.find(({ name }) => name === first);
  return field !== undefined && (rest.length === 0 || isField(field.message, rest));
}

/** Plain words for the name of a field or a call of the API. Undefined for any other name, such as that of a file. */
function plainName(term: string): string | undefined {
  if (METHODS.some(({ name }) => name === term)) return `“${term.replace(/\B[A-Z]/g, " $&").toLowerCase()}”`;
  const names = term.replace(/\[\d+\]/g, "").split(".");
  return [...MESSAGES].some((each) => isField(each, names)) ? names.join(" ").replaceAll("_", " ") : undefined;
}

const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/;
/** What may be a field or a call. A field whose name is one word needs no other. */
const NAME = /[a-z][a-z\d]*(?:[._][a-z\d]+|\[\d+\])+|(?:[A-Z][a-z]+){2,}/;
/** Only whole words, so that a path with such a part stays as it is. */
const TERM = new RegExp(
  `(?<=^|[ (])(?:${Object.keys(CONTROLS)
    .filter((each) => each.startsWith("--"))
    .join("|")}|--[a-z][a-z-]*|${NAME.source}|\\d{4}-[\\d:.T-]+Z)(?=$| |[.,;:)]+(?: |$))`,
  "g",
);

/**
 * The service words its sentences for programs and the command, and each of them passes here before a page shows it. A
 * name that the API defines becomes the page's control for it, or else plain words. This also says where only the command
 * has an option, and gives times in the browser's zone, as the rest of the page does.
 */
export const inConsoleTerms = (text: string): string =>
  text.replace(TERM, (term) => {
    if (TIME.test(term)) return Number.isNaN(Date.parse(term)) ? term : moment(Date.parse(term));
    return CONTROLS[term] ?? (term.startsWith("--") ? `the command's option ${term}` : (plainName(term) ?? term));
  });
