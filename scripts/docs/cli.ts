/** Makes docs/cli.md from the program itself: every command of `safefile` with its options. */
import type { Command, Option } from "commander";
import type { Page } from "./page.js";

const INTRODUCTION = `# The command

\`safefile\` calls the replica at \`127.0.0.1:7420\`, or the one that
\`--address\` or \`SAFEFILE_ADDRESS\` names.

\`\`\`sh
safefile put -r ./docs team/docs                          # uploads a tree; --links takes its symbolic links, too
safefile sync ./site www --delete                         # makes a tree equal to a local one, all or nothing
safefile put --run 'pg_dump shop' backups/shop.sql        # writes the output only if the command succeeds
safefile edit team/notes.txt                              # opens $EDITOR, and overwrites no change of others
safefile mv team/draft team/final
safefile tx release.json --dry-run                        # makes several changes, or none of them; see tx below
safefile lock reports --tree --run ./nightly.sh           # locks a tree while the script runs
safefile watch team --recursive                           # shows changes as they are committed
safefile doctor /mnt/volume                               # checks whether a directory can be a volume; needs no server
\`\`\`

[The command's README](../clients/cli/README.md) has more about scripts, repeated runs, trees, and
[profiles for replicas with TLS](../clients/cli/README.md#profiles).`;

/** An option that at least this many commands have is explained only once. */
const SHARED_MIN = 8;

type Program = typeof import("../../clients/cli/src/program.js");

export async function cliPage(): Promise<Page> {
  const built = new URL("../../../clients/cli/dist/program.js", import.meta.url);
  const { programOf } = (await import(built.href)) as Program;
  const { signal } = new AbortController();
  const { stdout, stderr } = process;
  const { command } = programOf({ stdout, stderr, env: {}, signal, now: () => new Date() });
  const commands = command.commands.flatMap((each) => (each.commands.length > 0 ? each.commands : each));
  const shared = sharedBy(commands);
  const sections = [
    "## Options of every command",
    tableOf(command.options),
    "## Options of changes",
    "Commands that change files share these options. Each command's section lists the ones that it has.",
    tableOf(shared),
    ...commands.map((each) => sectionOf(each, new Set(shared.map(rowOf)))),
  ];
  return { path: "docs/cli.md", text: [INTRODUCTION, exitCodes(command), ...sections].join("\n\n") };
}

/** Options that many commands have. One table explains them, so that the sections stay short. */
function sharedBy(commands: readonly Command[]): Option[] {
  const found = new Map<string, Option[]>();
  for (const option of commands.flatMap(({ options }) => options)) {
    const row = rowOf(option);
    found.set(row, [...(found.get(row) ?? []), option]);
  }
  return [...found.values()].filter(({ length }) => length >= SHARED_MIN).map(([first]) => first!);
}

function sectionOf(command: Command, shared: ReadonlySet<string>): string {
  const name = command.parent?.parent ? `${command.parent.name()} ${command.name()}` : command.name();
  const usage = `safefile ${name} ${command.usage().replace("[options] ", "").replace("[options]", "")}`.trim();
  const description = command.description();
  const sentence = `${description.charAt(0).toUpperCase()}${description.slice(1)}.`;
  const own = command.options.filter((option) => !shared.has(rowOf(option)));
  const others = command.options.filter((option) => shared.has(rowOf(option))).map(({ long }) => `\`${long}\``);
  return [
    `## ${name}`,
    `\`${usage}\``,
    escaped(sentence),
    own.length > 0 && tableOf(own),
    others.length > 0 && `[Options of changes](#options-of-changes): ${others.join(", ")}.`,
    notesOf(command),
  ]
    .filter(Boolean)
    .join("\n\n");
}

const tableOf = (options: readonly Option[]): string =>
  ["| option | |\n|---|---|", ...options.filter(({ hidden }) => !hidden).map(rowOf)].join("\n");

function rowOf({ flags, description, defaultValue, argChoices, envVar, mandatory }: Option): string {
  const notes = [
    mandatory && "required",
    argChoices?.map((choice) => `\`${choice}\``).join(", "),
    isShown(defaultValue) && `default \`${defaultValue}\``,
    envVar && `also \`${envVar}\``,
  ].filter(Boolean);
  const more = notes.length === 0 ? "" : ` (${notes.join("; ")})`;
  return `| \`${flags.replaceAll("|", "\\|")}\` | ${escaped(description)}${more} |`;
}

const isShown = (value: unknown): boolean => typeof value === "string" || typeof value === "number";

const escaped = (text: string): string => text.replaceAll("|", "\\|").replaceAll("<", "&lt;");

/** The text that a command's help prints below its options, such as the format of a file that it reads. */
function notesOf(command: Command): string {
  const notes =
    helpOf(command)
      .split(/^ {2}-h, --help .*\n/m)[1]
      ?.trim() ?? "";
  return notes && `\`\`\`text\n${notes}\n\`\`\``;
}

/** The exit codes, from the end of the program's help. */
function exitCodes(command: Command): string {
  const help = helpOf(command);
  const rows = [...help.slice(help.indexOf("Exit codes:")).matchAll(/^ {2}(\d+) {2}(.*)$/gm)];
  if (rows.length === 0) throw new Error("the help of `safefile` tells no exit codes");
  return [
    "## Exit codes\n\n| code | means |\n|---|---|",
    ...rows.map(([, code, text]) => `| ${code} | ${text} |`),
  ].join("\n");
}

function helpOf(command: Command): string {
  const written: string[] = [];
  command.configureOutput({ writeOut: (text) => void written.push(text) }).outputHelp();
  return written.join("");
}
