/** Makes the man pages from the programs themselves. The packages have them in share/man. */
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { Command } from "commander";
import { VERSION } from "../../services/model/version.js";
import { commandSource, entriesOf, fullNameOf, leavesOf, notesOf, sentenceOf, usageOf } from "./commands.js";

const DIRECTORY = "share/man/man1";

/** Writes the pages below the directory of a package, and returns their paths in it. */
export async function writeManPages(into: string, hasServer: boolean): Promise<string[]> {
  const { program, groups, summaryOf, topics, exitCodes } = await commandSource();
  const pages = new Map<string, string[]>();
  const add = (name: string, summary: string, lines: readonly string[], ...others: string[]): void => {
    const head = [`.TH ${name.toUpperCase()} 1 "" "Safefile ${VERSION}" "Safefile manual"`, ".nh", ".ad l"];
    const seeAlso = others.length === 0 ? [] : [".SH SEE ALSO", others.map((each) => `\\fB${each}\\fR(1)`).join(", ")];
    pages.set(name, [...head, ".SH NAME", `${name} \\- ${roff(summary)}`, ...lines, ...seeAlso]);
  };
  const overview = [
    ...[".SH SYNOPSIS", "\\fBsafefile\\fR COMMAND [options]", ".SH DESCRIPTION", roff(program.description())],
    ".SH COMMANDS",
    ...groups.flatMap(([heading, members]) => [
      `.SS ${heading}`,
      ...members.flatMap((each) => item(`safefile-${each.name()}(1)`, summaryOf(each.name()) ?? each.description())),
    ]),
    ...[".SH OPTIONS", ...entriesOf(program).flatMap(([term, text]) => item(term, text))],
    ...Object.entries(topics).flatMap(([heading, paragraphs]) => [
      `.SH ${heading.toUpperCase()}`,
      ...paragraphs.flatMap((text, at) => (at === 0 ? roff(text) : [".PP", roff(text)])),
    ]),
    ...[".SH EXIT STATUS", ...exitCodes.flatMap((text, code) => item(String(code), text))],
  ];
  add("safefile", "change, protect and restore the files of a volume", overview, ...(hasServer ? [SERVER] : []));
  for (const command of program.commands) {
    const summary = summaryOf(command.name()) ?? command.description();
    add(`safefile-${command.name()}`, summary, bodyOf(command, leavesOf(command)), "safefile");
  }
  if (hasServer) {
    const { program: server } = await import("../../services/server/program.js");
    add(SERVER, "serve a directory as a Safefile volume", bodyOf(server, [server, ...server.commands]), "safefile");
  }
  mkdirSync(path.join(into, DIRECTORY), { recursive: true });
  return [...pages].map(([name, lines]) => {
    const file = `${DIRECTORY}/${name}.1`;
    writeFileSync(path.join(into, file), `${lines.join("\n")}\n`);
    return file;
  });
}

const SERVER = "safefile-server";

function bodyOf(command: Command, forms: readonly Command[]): string[] {
  const usages = forms.flatMap((each) => [roff(`${usageOf(each)}${each.options[0] ? " [options]" : ""}`), ".br"]);
  const sections = [...new Set([command, ...forms])].flatMap((each) => {
    const notes = notesOf(each);
    return [
      each === command ? ".SH DESCRIPTION" : `.SS ${roff(fullNameOf(each))}`,
      roff(sentenceOf(each.description())),
      ...entriesOf(each).flatMap(([term, text]) => item(term, text)),
      // A line that begins with a space keeps its layout, and the others are filled.
      ...(notes ? [".PP", ...notes.split("\n").flatMap((line) => [roff(line), ".br"])] : []),
    ];
  });
  return [".SH SYNOPSIS", ...usages.slice(0, -1), ...sections];
}

const item = (term: string, text: string): string[] => [".TP", `\\fB${roff(term)}\\fR`, roff(text)];

/** One line of text, with code in bold. Dashes and quotation marks stay those that a shell takes. */
const roff = (text: string): string =>
  text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replaceAll("'", "\\(aq")
    .replaceAll("~", "\\(ti")
    .replace(/`([^`]*)`/g, "\\fB$1\\fR")
    .replace(/[^ -~]/gu, (character) => `\\[u${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")}]`)
    .replace(/^\./, "\\&.");
