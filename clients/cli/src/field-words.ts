/** Rewrites errors of the service that name a request field, so that they name the option or argument instead. */
import type { SafefileError } from "@safefile/client";
import type { Command } from "commander";

/**
 * Maps a request field to the options or arguments that can set it, where their names differ from the field's. The
 * message uses the first of them that the running command has.
 */
const WORDS: Readonly<Record<string, readonly string[]>> = {
  as_of_time: ["--as-of"],
  as_of_snapshot: ["--snapshot"],
  time: ["--as-of", "--from"],
  snapshot: ["--snapshot", "--from"],
  operation: ["--as-of-operation", "--from"],
  operation_id: ["--operation", "--as-of-operation"],
  restore_id: ["--restore"],
  since_time: ["--since"],
  start_time: ["--since"],
  end_time: ["--until"],
  target_path: ["--to", "target"],
  target_name: ["name"],
  overwrite_policy: ["--overwrite"],
  labels: ["--label"],
  anchors: ["--anchor"],
  lock_wait: ["--wait"],
  lifetime: ["--expires"],
  interval: ["--every"],
  context_lines: ["--unified"],
  update_time: ["--mtime"],
};

function wordFor(field: string, { options, registeredArguments }: Command): string | undefined {
  const name = field.replace(/\[.*?\]/g, "").replace(/^.*\./, "");
  const candidates = Object.hasOwn(WORDS, name) ? WORDS[name]! : [`--${name.replaceAll("_", "-")}`, name];
  const found = candidates.find(
    (word) => options.some(({ long }) => long === word) || registeredArguments.some((each) => each.name() === word),
  );
  return found && (found.startsWith("--") ? found : `The ${found}`);
}

function longerWait(command: Command): string {
  const flag = wordFor("lock_wait", command);
  return flag ? `, or give a longer ${flag}` : "";
}

/** Names the command's option in the advice to wait longer, or removes that advice if there is no such option. */
export const withWaitOption = (message: string, command: Command): string =>
  message.replace(", or allow a longer lock_wait", longerWait(command));

/** Rewrites the error's message to name an option or argument. Returns undefined if there is nothing to rewrite. */
export function inCommandWords({ reason, metadata, message }: SafefileError, command: Command): string | undefined {
  if (reason === "LOCK_TIMEOUT" && metadata.waited_ms !== undefined) {
    const { path, waited_ms: waitedMs, holder } = metadata;
    if (metadata.blocking_lock_id) return withWaitOption(message, command);
    const cause = `${path || "."} was busy for ${waitedMs} ms${holder ? `: ${holder} has it` : ""}.`;
    return `${cause} Nothing was changed; try again${longerWait(command)}.`;
  }
  const { field, problem, spelling } = metadata;
  if (!field || !problem) return undefined;
  const word = wordFor(field, command);
  if (reason === "ARGUMENT_INVALID") return word && `${word} ${problem}. Nothing was changed.`;
  if (reason !== "PATH_INVALID") return undefined;
  const subject = word?.startsWith("--") ? `The path of ${word}` : (word ?? "The path");
  const hint = spelling ? ` A file with exactly these bytes is called ${spelling}` : "";
  return `${subject} ${problem}. Nothing was changed; correct the path.${hint}`;
}
