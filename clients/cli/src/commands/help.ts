/**
 * Formats the help. `safefile --help` lists the most used commands on one screen, `safefile help --all` lists every
 * command, and `safefile help COMMAND` explains a single command.
 */
import type { Command, Help } from "commander";
import { CliError, EXIT, EXIT_CODES } from "../failure.js";
import { shownName } from "../names.js";
import { TOPICS } from "./topics.js";

/** The commands that `--help` lists. With header and footer, they fill the 24 lines of a terminal. */
const DAILY: Readonly<Record<string, readonly string[]>> = {
  Protect: ["status", "capture", "snapshot"],
  "Look back": ["log", "diff", "mount"],
  "Go back": ["restore", "undo"],
  Files: ["ls", "cat", "get", "put", "mv", "rm"],
  Trees: ["sync", "deploy", "releases"],
  Operate: ["jobs", "incidents", "report"],
};

/**
 * The one-line summary of each command, grouped by the headings of `help --all`. A summary has at most 49 characters,
 * so that its line fits a terminal of 80 columns.
 */
export const GROUPS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  Protect: {
    status: "tell whether a tree is safe",
    capture: "record other programs' files, now or on schedule",
    snapshot: "create, list or delete named states of trees",
    schedules: "list the schedules of captures",
    unschedule: "remove a schedule",
  },
  "Look back": {
    log: "list changes, and who made them",
    diff: "show what has changed",
    mount: "show the past as a read-only directory",
    watch: "show changes as they are committed",
  },
  "Go back": {
    restore: "bring back a file, a deleted file or a directory",
    undo: "take back an operation, a job or a caller's work",
    "apply-plan": "do what a dry run of restore or undo listed",
    rollback: "go back to a revision, with conditions or labels",
  },
  Files: {
    ls: "list a directory; --deleted lists what is gone",
    cat: "write a file to stdout",
    get: "copy a file or tree from the volume",
    put: "write a file, a tree or a command's output",
    mv: "move a file or directory",
    rm: "delete files or trees; their history stays",
    edit: "change a file in your editor",
    stat: "describe a file or directory",
    cp: "copy a file or tree within the volume",
    mkdir: "make a directory",
    ln: "make or replace a symbolic link",
    append: "add to the end of a file",
    patch: "replace parts of a file",
    chmod: "change permission bits",
    attr: "change extended attributes or the time",
    tx: "make several changes, or none",
    adopt: "give a plain name to an entry with odd bytes",
  },
  Trees: {
    sync: "make a directory equal to a local one",
    deploy: "build a release, and switch to it at once",
    releases: "list releases, or switch back to one",
    export: "write a tree as a tar archive",
    import: "unpack a tar archive",
  },
  "Keep and remove history": {
    du: "show the space that files and history use",
    pin: "protect a revision from retention",
    unpin: "leave a revision to retention again",
    retention: "list or set retention policies",
    prune: "remove what the policies do not keep",
    purge: "remove the revisions of a path for good",
  },
  Locks: {
    lock: "lock paths, or run a command under a lock",
    unlock: "release a lock",
    locks: "list locks, and who waits for them",
    "break-lock": "end the lock of another holder",
    "wait-graph": "show who waits for whom",
  },
  Operate: {
    jobs: "list, watch or cancel long-running jobs",
    incidents: "list alarms, and what else went wrong",
    report: "show the state of the cluster",
    health: "ask whether a replica serves",
    top: "show live what the replicas do",
    "close-incident": "close an alarm, or accept a loss",
    events: "show events as they happen",
    audit: "list, follow or verify what callers did",
    token: "create, list or revoke tokens",
    policy: "check a policy file",
    verify: "compare history and files with their digests",
    mirror: "check or prune the second copy of the history",
    "rebuild-index": "rebuild the index in Redis from the volume",
    doctor: "test whether a directory can be a volume",
  },
  Tools: {
    mcp: "serve the volume to an agent",
    completion: "print the completion script for a shell",
    version: "show the versions of command and replica",
    help: "show the options of a command",
  },
};

export const summaryOf = (name: string): string | undefined =>
  Object.values(GROUPS).find((group) => Object.hasOwn(group, name))?.[name];

/** Advice for words that people try as commands, where a spelling suggestion would not find the right command. */
const GUESSES: ReadonlyMap<string, string> = new Map([
  ["alarms", "`safefile incidents --unresolved` lists the open alarms"],
  ["backup", "`safefile capture` stores a tree"],
  ["rebuild", "`safefile-server rebuild` makes a lost volume anew from its mirror"],
  ["schedule", "`safefile capture --every` stores a schedule"],
  ["snapshots", "`safefile snapshot list` lists the snapshots"],
  ["undelete", "`safefile restore PATH` brings a deleted file back"],
  ...["restore", "capture", "tree-job"].flatMap((kind): [string, string][] => [
    [`${kind}s`, "`safefile jobs` lists the jobs, and `safefile jobs ID` shows one"],
    [`watch-${kind}`, "`safefile jobs watch ID` shows the progress of a job"],
    [`cancel-${kind}`, "`safefile jobs cancel ID` stops a job"],
  ]),
]);

export const adviceFor = (guess: string): string | undefined => GUESSES.get(guess);

/**
 * Adds `help` and the format of the top-level help. Call this after adding all other commands, because a command that
 * is added later would inherit the top-level format.
 */
export function addHelp(program: Command): void {
  program
    .helpCommand(false)
    .command("help [command...]")
    .description("show the options of a command")
    .option("-a, --all", "list all commands, their common options, the forms of paths and times, and the exit codes")
    .action((names: string[], { all }: { readonly all?: boolean }) => {
      if (all && names.length === 0) program.configureHelp({ formatHelp: formatAll });
      names.reduce(commandIn, program).outputHelp();
    });
  program.configureHelp({ formatHelp: formatDaily });
}

function commandIn(parent: Command, name: string): Command {
  const found = parent.commands.find((each) => each.name() === name);
  if (found) return found;
  const advice = adviceFor(name) ?? "`safefile help --all` lists them";
  throw new CliError(`There is no command ${shownName(name)}; ${advice}.`, EXIT.usage);
}

function formatDaily(): string {
  const rows = Object.entries(DAILY).flatMap(([heading, names]) =>
    names.map((name, at) => `${(at === 0 ? heading : "").padEnd(11)}${name.padEnd(11)}${summaryOf(name)}`),
  );
  return [
    "Usage: safefile COMMAND [options]     Paths count from the root of the volume.",
    "",
    ...rows,
    "",
    "`safefile help COMMAND` explains one; `safefile help --all` lists all others.\n",
  ].join("\n");
}

function formatAll(program: Command, help: Help): string {
  const groups = groupsOf(program).map(([heading, commands]) => ({
    heading,
    rows: commands.map(
      (each): Row => [
        `${each.name()} ${each.usage().replace("[options]", "").trim()}`.trimEnd(),
        summaryOf(each.name()) ?? each.description(),
      ],
    ),
  }));
  const options = help
    .visibleOptions(program)
    .map((each): Row => [help.optionTerm(each), help.optionDescription(each)]);
  groups.push({ heading: "Options of every command", rows: options });
  const width = Math.max(...groups.flatMap(({ rows }) => rows.map(([term]) => term.length)));
  const lists = groups.flatMap(({ heading, rows }) => {
    const items = rows.map(([term, text]) => help.formatItem(term, width, text, help));
    return help.formatItemList(`${heading}:`, items, help);
  });
  const columns = help.helpWidth ?? 80;
  const topics = Object.entries(TOPICS).flatMap(([heading, paragraphs]) => [
    `${heading}:`,
    ...paragraphs.map((text) => `${help.boxWrap(text, columns - 2).replace(/^/gm, "  ")}\n`),
  ]);
  const codes = EXIT_CODES.map((text, code) => `  ${code}  ${text}`);
  const top = [`Usage: ${help.commandUsage(program)}`, "", help.boxWrap(program.description(), columns), ""];
  return [...top, ...lists, ...topics, "Exit codes:", ...codes, ""].join("\n");
}

/** The commands by their headings, for the help, the reference and the man pages. */
export function groupsOf({ commands }: Command): [heading: string, commands: Command[]][] {
  const groups = Object.entries(GROUPS).map(([heading, summaries]): [string, Command[]] => [
    heading,
    Object.keys(summaries).flatMap((name) => commands.filter((each) => each.name() === name)),
  ]);
  groups.push(["Others", commands.filter((each) => summaryOf(each.name()) === undefined)]);
  return groups.filter(([, members]) => members.length > 0);
}

type Row = readonly [term: string, text: string];
