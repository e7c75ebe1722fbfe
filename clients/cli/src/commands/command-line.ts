/** Validates the command line of every command. Rejects options and operands that would be ignored or misread. */
import type { Command, Option, OptionValues } from "commander";
import { unspelled } from "#services/model/paths/spelling.js";
import { isLocalTime } from "#services/model/when.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";

interface Dependence {
  readonly commands: readonly string[];
  readonly flag: string;
  readonly hasEffect: (options: OptionValues, operands: readonly string[]) => boolean;
  readonly only: string;
}

const withRecursive = (commands: readonly string[], flag: string): Dependence => ({
  commands,
  flag,
  hasEffect: ({ recursive }) => recursive,
  only: "with -r",
});

/**
 * Options that take effect only together with other options or operands. Combinations that the service validates itself
 * are not listed.
 */
const DEPENDENCES: readonly Dependence[] = [
  ...["--parallel", "--exclude", "--exclude-from"].map((flag) => withRecursive(["put", "get"], flag)),
  { ...withRecursive(["put", "get"], "--links"), hasEffect: ({ recursive, links }) => recursive || !links },
  withRecursive(["put", "get"], "--no-links"),
  withRecursive(["put"], "--dry-run"),
  withRecursive(["put", "rm", "cp"], "--in-batches"),
  ...["--merge", "--no-watch"].map(
    (flag): Dependence => ({
      commands: ["mv", "rm", "cp"],
      flag,
      hasEffect: ({ inBatches }) => inBatches,
      only: "with --in-batches",
    }),
  ),
  ...["--if-revision", "--etag", "--in-batches"].map(
    (flag): Dependence => ({
      commands: ["rm"],
      flag,
      hasEffect: (_, paths) => paths.length === 1,
      only: "on one path",
    }),
  ),
  { commands: ["put"], flag: "--recursive", hasEffect: (_, [local]) => local !== "-", only: "on a directory" },
  { commands: ["capture"], flag: "--replace", hasEffect: ({ every }) => every, only: "with --every" },
  { commands: ["locks"], flag: "--resume-token", hasEffect: ({ follow }) => follow, only: "with --follow" },
  ...["--to", "--patch"].map(
    (flag): Dependence => ({ commands: ["diff"], flag, hasEffect: ({ from }) => from, only: "with --from" }),
  ),
  { commands: ["report"], flag: "--series", hasEffect: ({ json }) => json, only: "with --json" },
  { commands: ["list"], flag: "--active", hasEffect: (_, [id]) => id === undefined, only: "without an id" },
];

/**
 * Installs hooks that check the command line before any action runs. For each time that the user typed without a time
 * zone, `note` is called with a line that shows the time in UTC.
 */
export function checkCommandLine(program: Command, args: readonly string[], note: (line: string) => void): void {
  const typed = new Map<Option, Set<string>>();
  const watch = (_: Command, command: Command): void => {
    command.hook("preSubcommand", watch);
    for (const option of command.options.filter(({ required }) => required))
      command.on(`option:${option.name()}`, (text: string) => {
        typed.set(option, (typed.get(option) ?? new Set<string>()).add(text));
      });
  };
  program.hook("preSubcommand", watch);
  program.hook("preAction", (_, command) => {
    refuseSwallowed(args, [...program.options, ...command.options]);
    refuseEmptyOperands(command);
    for (const each of [program, command]) refuseEmptyOptions(each);
    for (const [option, texts] of typed) if (texts.size > 1) refuseRepeated(option);
    refuseWithoutEffect(command);
    refuseMisread(args, command);
    for (const [option, [text = ""]] of typed) {
      const value: unknown = command.getOptionValue(option.attributeName());
      if (value instanceof Date && isLocalTime(text)) note(`safefile: ${text} is ${value.toISOString()}`);
    }
  });
}

export function refuseEmpty(what: string, advice = "give it a value, or leave it out"): never {
  refuse(`${what} is empty, as from a variable that is not set: ${advice}`);
}

function refuse(sentence: string): never {
  throw new CliError(`${sentence}. Nothing was done.`, EXIT.usage);
}

/**
 * Rejects an option whose value is itself an option. For example, if `$GLOB` is empty, the shell turns
 * `--exclude $GLOB --dry-run` into `--exclude --dry-run`. Commander would take `--dry-run` as the glob, and the command
 * would make real changes.
 */
function refuseSwallowed(args: readonly string[], options: readonly Option[]): void {
  const optionOf = (word = "") => options.find(({ long, short }) => word === short || word.split("=")[0] === long);
  for (const [at, word] of args.entries()) {
    if (word === "--") return;
    const option = optionOf(word);
    const next = args[at + 1];
    if (option?.required && !word.includes("=") && optionOf(next))
      refuse(`${word} lacks its value, and ${next} is an option; if that is the value, write ${option.long}=${next}`);
  }
}

function refuseEmptyOperands({ args, registeredArguments }: Command): void {
  const at = args.indexOf("");
  if (at < 0) return;
  const name = (registeredArguments[at] ?? registeredArguments.at(-1))?.name();
  refuseEmpty(`The argument <${name}>`, name?.startsWith("path") ? "name a path; / is the whole volume" : undefined);
}

function refuseEmptyOptions(command: Command): void {
  for (const option of command.options) {
    const name = option.attributeName();
    const values: unknown[] = [command.getOptionValue(name)].flat();
    if (!values.some((value) => typeof value === "string" && value.trim() === "")) continue;
    if (command.getOptionValueSource(name) === "env") refuseEmpty(`${option.envVar}`, "give it a value, or unset it");
    refuseEmpty(`The value of ${option.long}`);
  }
}

/**
 * Rejects an option that was given several values, because the last value would silently win. An option whose help text
 * says "may be repeated" is exempt.
 */
function refuseRepeated(option: Option): void {
  if (!option.description.includes("repeated")) refuse(`${option.long} takes one value, and has several`);
}

/**
 * Rejects option values that are not valid UTF-8, such as the text of --edit or --label. They are sent as UTF-8, which
 * would silently replace the invalid bytes. Operands are exempt on Linux, because a file name may have any bytes.
 */
function refuseMisread(args: readonly string[], command: Command): void {
  // Node replaces invalid bytes in arguments with U+FFFD. On Linux, typed-words.ts recovers those bytes as lone
  // surrogates, which `isWellFormed` detects. On other systems the bytes are lost, so look for U+FFFD.
  const isMisread = (word: string): boolean =>
    process.platform === "linux"
      ? !word.isWellFormed() && !command.args.includes(word)
      : unspelled(word).includes("\ufffd");
  const word = args.find(isMisread);
  if (word !== undefined) refuse(`${shownName(word)} is not UTF-8`);
}

function refuseWithoutEffect(command: Command): void {
  for (const { commands, flag, hasEffect, only } of DEPENDENCES) {
    const option = commands.includes(command.name()) && command.options.find(({ long }) => long === flag);
    const isTyped = option && command.getOptionValueSource(option.attributeName()) === "cli";
    if (isTyped && !hasEffect(command.optsWithGlobals(), command.args)) refuse(`${flag} works only ${only}`);
  }
}
