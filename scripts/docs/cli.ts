/** Makes docs/cli.md from the program itself: every command of `safefile` with its options. */
import type { Command } from "commander";
import { commandSource, entriesOf, fullNameOf, leavesOf, notesOf, sentenceOf, usageOf } from "./commands.js";
import type { Page } from "./page.js";

const INTRODUCTION = `# The command

\`safefile\` calls the replica at \`127.0.0.1:7420\`, or the one that \`--address\` or \`SAFEFILE_ADDRESS\` names.
\`safefile help COMMAND\` and \`man safefile-COMMAND\` say the same as this page.
[The command's README](../clients/cli/README.md) has more about scripts, repeated runs, trees, and
[profiles for replicas with TLS](../clients/cli/README.md#profiles).`;

/** An option that at least this many commands have is explained only once. */
const SHARED_MIN = 8;

export async function cliPage(): Promise<Page> {
  const { program, groups, topics, exitCodes } = await commandSource();
  const commands = groups.flatMap(([, members]) => members.flatMap(leavesOf));
  const shared = sharedBy(commands);
  const linkTo = (command: Command) => `[${command.name()}](#${titleOf(leavesOf(command)[0]!).replace(" ", "-")})`;
  const sections = [
    tableOf(
      "task | commands",
      groups.map(([heading, members]) => `| ${heading} | ${members.map(linkTo).join(", ")} |`),
    ),
    ...Object.entries(topics).flatMap(([heading, paragraphs]) => [`## ${heading}`, ...paragraphs]),
    "## Exit codes",
    tableOf(
      "code | means",
      exitCodes.map((text, code) => `| ${code} | ${text} |`),
    ),
    "## Options of every command",
    tableOf("option |", rowsOf(program)),
    "## Shared options",
    "Several commands have these options. Each command's section lists the ones that it has.",
    tableOf("option |", shared),
    ...commands.map((each) => sectionOf(each, shared)),
  ];
  return { path: "docs/cli.md", text: [INTRODUCTION, ...sections].join("\n\n") };
}

/** The rows of the options that many commands have. One table explains them, so that the sections stay short. */
function sharedBy(commands: readonly Command[]): string[] {
  const rows = commands.flatMap(rowsOf);
  return [...new Set(rows)].filter((row) => rows.filter((each) => each === row).length >= SHARED_MIN);
}

const titleOf = (command: Command): string => fullNameOf(command).replace("safefile ", "");

function sectionOf(command: Command, shared: readonly string[]): string {
  const rows = rowsOf(command);
  const own = rows.filter((row) => !shared.includes(row));
  const others = rows.filter((row) => shared.includes(row)).map((row) => `\`${/--[\w-]+/.exec(row)?.[0]}\``);
  const notes = notesOf(command);
  return [
    `## ${titleOf(command)}`,
    `\`${usageOf(command)}\``,
    escaped(sentenceOf(command.description())),
    own.length > 0 && tableOf("option |", own),
    others.length > 0 && `[Shared options](#shared-options): ${others.join(", ")}.`,
    notes && `\`\`\`text\n${notes}\n\`\`\``,
  ]
    .filter(Boolean)
    .join("\n\n");
}

const tableOf = (head: string, rows: readonly string[]): string => [`| ${head} |\n|---|---|`, ...rows].join("\n");

const rowsOf = (command: Command): string[] =>
  entriesOf(command).map(([term, text]) => `| \`${term.replaceAll("|", "\\|")}\` | ${escaped(text)} |`);

const escaped = (text: string): string => text.replaceAll("|", "\\|").replaceAll("<", "&lt;");
