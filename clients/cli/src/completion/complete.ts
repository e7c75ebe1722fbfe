import { FileType } from "@safefile/client";
import type { Command, Option } from "commander";
import { accessFor } from "../access.js";
import { baseName, volumePath } from "../command-context.js";
import type { Invocation } from "../invocation.js";
import { shownName } from "../names.js";
import { PATH_NAMES } from "../typed-paths.js";
import { quotedForBash, type TypedLine, typedLine } from "./typed-line.js";

/** The deadline for fetching candidates. It is short, because the user is waiting at the prompt. */
const LIST_MS_MAX = 2_000;
/** Beyond this many, no snapshot is offered: the shell would complete to what only a part of them has in common. */
const SNAPSHOTS_MAX = 1_000;
/**
 * Completion chooses candidates by the placeholder of an argument or option, such as `file` in `--ca <file>`. The
 * placeholders in LOCAL take local file names, and those in SNAPSHOTS take snapshot names.
 */
const LOCAL = new Set(["local", "file", "dir", "edits"]);
const SNAPSHOTS = new Set(["snapshot", "snapshots", "point"]);

/**
 * What can be typed at the cursor. `choices` is a fixed list of words. `name` is the placeholder of the expected value,
 * such as `path` or `file`.
 */
interface Slot {
  readonly name?: string;
  readonly choices?: readonly string[];
  /** The `--option=` in front of the value. */
  readonly prefix?: string;
}

/**
 * `__complete LINE [PIECE]`: prints the completion candidates for LINE, the command line up to the cursor.
 *
 * Only the bash script passes PIECE. It is the end of the current word that bash will replace, which begins after the
 * last `:`, `=` or opening quote. For `--to=te`, PIECE is `te`. Each candidate is then printed as a replacement for
 * PIECE alone, and is shell-quoted, because bash inserts it as it is.
 */
export async function complete(program: Command, invocation: Invocation, [text = "", piece]: string[]): Promise<void> {
  const line = typedLine(text);
  const { output } = invocation;
  const { name = "", choices = [], prefix = "" } = slotOf(program, line);
  if (LOCAL.has(name)) return output.result({}, "files");
  // Errors are ignored, because a message would garble the prompt. The user sees the problem on running the command.
  const values = PATH_NAMES.has(name)
    ? await pathsOf(program, invocation, line.words, line.current.slice(prefix.length)).catch(() => [])
    : SNAPSHOTS.has(name)
      ? await snapshotsOf(program, invocation, line.words, line.current.slice(prefix.length)).catch(() => [])
      : choices;
  const words = values.map((value) => prefix + value).filter((word) => word.startsWith(line.current));
  const forBash = (word: string) => piece + quotedForBash(word.slice(line.current.length), line);
  await output.result({}, "words", ...(piece === undefined ? words : words.map(forBash)));
}

function slotOf(program: Command, { words, current }: TypedLine): Slot {
  const operands: string[] = [];
  let command: Command | undefined = program;
  // `jobs` without a subcommand runs its first subcommand, `list`, so offer the options of `list`.
  const own = () => (command?.name() === "jobs" ? command.commands[0] : command)?.options ?? [];
  const options = () => [...(command === program ? [] : own()), ...program.options];
  const withValue = (flag: string) => options().find((each) => each.required && [each.long, each.short].includes(flag));
  let awaited: Option | undefined;
  let takesOptions = true;
  for (const word of words) {
    if (awaited) awaited = undefined;
    else if (!takesOptions || !/^-./.test(word)) {
      if (command?.commands.length && operands.length === 0 && word !== "help")
        command = command.commands.find((each) => each.name() === word);
      else operands.push(word);
    } else if (word === "--") takesOptions = false;
    else awaited = withValue(word);
  }
  if (awaited) return valueSlot(awaited);
  if (takesOptions && current.startsWith("-")) {
    const joined = withValue(/^(--[^=]+)=/.exec(current)?.[1] ?? "");
    if (joined) return { ...valueSlot(joined), prefix: `${joined.long}=` };
    return { choices: [...options().flatMap(({ long }) => long ?? []), "--help"] };
  }
  if (command?.commands.length && ["", "help"].includes(operands.join()))
    return { choices: command.commands.map((each) => each.name()) };
  // `put --run` has no local operand.
  const isProduced = command?.name() === "put" && words.some((word) => /^--run(=|$)/.test(word));
  const expected = command?.registeredArguments.slice(isProduced ? 1 : 0) ?? [];
  const argument = expected[operands.length] ?? expected.find(({ variadic }) => variadic);
  return { name: argument?.name(), choices: argument?.argChoices };
}

const valueSlot = ({ flags, argChoices }: Option): Slot => ({ name: /<(.*)>/.exec(flags)?.[1], choices: argChoices });

/** Lists the parent directory of the partial path `typed`. The options in `words` choose the service to ask. */
async function pathsOf(program: Command, invocation: Invocation, words: readonly string[], typed: string) {
  if (!(await mayCall(program, invocation, words))) return [];
  const directory = typed.slice(0, typed.lastIndexOf("/") + 1);
  return await invocation.withClient(async ({ client, timeoutMs = LIST_MS_MAX }) => {
    const paths: string[] = [];
    for await (const { path, type } of client.list(volumePath(directory), { signal: AbortSignal.timeout(timeoutMs) })) {
      if (shownName(path) === path) paths.push(directory + baseName(path) + (type === FileType.DIRECTORY ? "/" : ""));
    }
    return paths;
  });
}

async function snapshotsOf(program: Command, invocation: Invocation, words: readonly string[], namePrefix: string) {
  if (!(await mayCall(program, invocation, words))) return [];
  return await invocation.withClient(async ({ client, timeoutMs = LIST_MS_MAX }) => {
    const names: string[] = [];
    for await (const { name } of client.snapshots.find("", { namePrefix, signal: AbortSignal.timeout(timeoutMs) }))
      if (names.push(name) > SNAPSHOTS_MAX) return [];
    return names;
  });
}

/**
 * Parses the global options in `words`, such as --address, and returns whether completion may call the service. It may
 * not if the access token comes from an external command. That command could start an interactive login, which must not
 * happen on the Tab key.
 */
async function mayCall(program: Command, invocation: Invocation, words: readonly string[]): Promise<boolean> {
  program.parseOptions(words.filter((word) => word !== "--version" && word !== "-V"));
  return (await accessFor(program, invocation.around.env)).tokenCommand === undefined;
}
