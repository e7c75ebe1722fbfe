/** What the help of the commands says, for the reference and the man pages. */
import type { Command, Option } from "commander";

type Program = typeof import("../../clients/cli/src/program.js");
type Help = typeof import("../../clients/cli/src/commands/help.js");
type Topics = typeof import("../../clients/cli/src/commands/topics.js");
type Failure = typeof import("../../clients/cli/src/failure.js");

const built = async <T>(file: string): Promise<T> =>
  (await import(new URL(`../../../clients/cli/dist/${file}`, import.meta.url).href)) as T;

/** The command `safefile`, as it is compiled. */
export async function commandSource() {
  const { programOf } = await built<Program>("program.js");
  const { groupsOf, summaryOf } = await built<Help>("commands/help.js");
  const { TOPICS } = await built<Topics>("commands/topics.js");
  const { EXIT_CODES } = await built<Failure>("failure.js");
  const { stdout, stderr } = process;
  const { signal } = new AbortController();
  const { command: program } = programOf({ stdout, stderr, env: {}, signal, now: () => new Date() });
  return { program, groups: groupsOf(program), summaryOf, topics: TOPICS, exitCodes: EXIT_CODES };
}

/** The commands of a group such as `snapshot`, or else the command itself. */
export const leavesOf = (command: Command): readonly Command[] =>
  command.commands.length > 0 ? command.commands : [command];

/** `safefile snapshot create` */
export const fullNameOf = (command: Command): string =>
  command.parent ? `${fullNameOf(command.parent)} ${command.name()}` : command.name();

export const usageOf = (command: Command): string =>
  `${fullNameOf(command)} ${command.usage().replace(/\[options\] ?/, "")}`.trim();

export const sentenceOf = (text: string): string =>
  `${text.charAt(0).toUpperCase()}${text.slice(1).replace(/\.?$/, ".")}`;

/** The arguments that have a description, and the options, each with its term and its text. */
export const entriesOf = (command: Command): [term: string, text: string][] => [
  ...command.registeredArguments.flatMap((each): [string, string][] =>
    each.description ? [[each.name(), each.description]] : [],
  ),
  ...command.options.filter(({ hidden }) => !hidden).map((each): [string, string] => [each.flags, textOf(each)]),
];

function textOf({ description, defaultValue, defaultValueDescription, argChoices, envVar, mandatory }: Option): string {
  const isShown = typeof defaultValue === "string" || typeof defaultValue === "number";
  const notes = [
    mandatory && "required",
    argChoices?.map((choice) => `\`${choice}\``).join(", "),
    isShown && `default \`${defaultValueDescription ?? defaultValue}\``,
    envVar && `also \`${envVar}\``,
  ].filter(Boolean);
  return notes.length === 0 ? description : `${description} (${notes.join("; ")})`;
}

/** The text that a command's help prints at its end, such as the format of a file that it reads. */
export function notesOf(command: Command): string {
  const written: string[] = [];
  command.configureOutput({ writeOut: (text) => void written.push(text) }).outputHelp();
  return written.slice(1).join("").trim();
}
