import { type Command, Option } from "commander";
import { adopt } from "../adopt.js";
import * as change from "../change.js";
import type { ChangeFlags } from "../change-flags.js";
import * as edit from "../edit.js";
import { editFile } from "../editing.js";
import { CliError, EXIT } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { ln } from "../link.js";
import * as move from "../move.js";
import type { PutOptions } from "../put/file.js";
import { put, putOutput } from "../put/put.js";
import { parseRevisionName } from "../revision-name.js";
import { type TxFlags, tx } from "../tx.js";
import { TypedPaths } from "../typed-paths.js";
import { parseWhen } from "../when.js";
import {
  changing,
  edited,
  excluding,
  identified,
  labelled,
  octal,
  pair,
  parallelOption,
  positive,
  repeated,
  whole,
} from "./options.js";

const TX_HELP = `
FILE holds a list of steps, each with "action" and "path":
  [{"action": "write", "path": "a", "text": "new", "ifRevision": 3},
   {"action": "move", "path": "b", "target": "c"}]
Actions: write, append (content as "text", "base64" or "file", a local one), patch ("edits", as in
\`safefile patch\`), remove, move and copy ("target", "overwrite", "targetPrecondition"; copy also
"revision"), rollback ("revision"), attributes ("mode", "modifiedTime", "setXattrs", "removeXattrs"),
check. Any of them takes "ifRevision" and "etag"; write takes "mode".`;

const PUT_HELP = `
With --run, give only the path:
  safefile put --run 'pg_dump shop | gzip' backups/shop.sql.gz
The file is written only if every program of a pipeline ends with code 0.`;

const EDIT_HELP = `
The editor is $VISUAL, $EDITOR or vi. It must wait until you close the file, as \`code --wait\` does.
If the file has changed meanwhile, nothing is written: your version is kept, and the message says how to merge it.`;

const batched = (command: Command): Command =>
  command
    .addOption(
      new Option(
        "--in-batches",
        "for a tree of any size: run as a job of several transactions, which is not atomic",
      ).conflicts(["ifRevision", "etag", "force", "ifTargetRevision", "revision"]),
    )
    .option("--no-watch", "with --in-batches: start the job and return");

const merging = (command: Command): Command =>
  batched(command).option(
    "--merge",
    "with --in-batches: the target may exist, as after a job that ended early; replaces no file",
  );

/** Adds the commands that change files. */
export function addChanges(program: Command, { connected, around }: Invocation): void {
  excluding(changing(program.command("put <local> [path]")))
    // <path> is declared optional only because `put --run` takes a single operand. The usage line shows the normal
    // form, which needs both operands.
    .usage("[options] <local> <path>")
    .description("write a file, a pipe, a device, stdin (-) or, with -r, a directory with all that is in it")
    .addOption(
      new Option(
        "--run <command>",
        "in place of <local>: the output of this shell command, only if it succeeds",
      ).conflicts(["recursive", "keepTimes"]),
    )
    .option(
      "-r, --recursive",
      "write all files and directories below a directory, in one transaction; what cannot be read is passed over and reported",
    )
    .option("--links", "with -r: write symbolic links, as links; the default")
    .option("--no-links", "with -r: skip symbolic links")
    .option("--dry-run", "with -r: only check and list what would be written")
    .option(
      "--in-batches",
      "with -r: use several transactions above 250,000 entries, and write file by file if one is refused; not atomic",
    )
    .option(
      "--if-changed",
      "skip files that the volume has already, with the same SHA-256; a pipe goes through a temporary file",
    )
    .option("--mode <octal>", "permission bits of all files; without it, existing ones keep theirs", octal)
    .option("-t, --keep-times", "give files their local modification times")
    .addOption(parallelOption(", where they go one by one; by default 16, or 64 of many small ones"))
    .addHelpText("after", PUT_HELP)
    .hook("preAction", (command) => {
      const hasRun = command.opts().run !== undefined;
      if (!hasRun && command.args.length < 2) command.error("error: missing required argument 'path'");
      if (hasRun && command.args.length > 1)
        throw new CliError("With --run, give only the path to write. Nothing was done.", EXIT.usage);
    })
    .action(
      connected((context, first: string, path: string | undefined, options: PutOptions & { run?: string }) =>
        options.run === undefined
          ? put(context, first, path!, options)
          : putOutput(context, options.run, first, options),
      ),
    );
  labelled(program.command("edit <path>"))
    .description("change or create a file in your editor; never overwrites a change that was made meanwhile")
    .addHelpText("after", EDIT_HELP)
    .action(connected((context, path: string, flags: ChangeFlags) => editFile(context, path, flags, around.env)));
  batched(changing(program.command("rm <paths...>")))
    .description("delete files, all or none; their contents stay as revisions")
    .option("-r, --recursive", "delete a directory with everything below it")
    .action(connected(change.rm));
  changing(program.command("rollback <path>"))
    .argument("<revision>", "a revision from `safefile log`, as 3 or OLDPATH@3", parseRevisionName)
    .description(
      "make an earlier revision the live file again, as `restore --revision` does, but with conditions or labels",
    )
    .action(connected(change.rollback));
  changing(program.command("append <path> [local]"))
    .description("add a local file or stdin (-, the default) at the end; at most 1 MiB, except with --in-place")
    .option("--mode <octal>", "permission bits of a new file", octal)
    .option("--in-place", "write only the new bytes, into the existing file, as a log needs; sends lines as they come")
    .action(
      connected((context, path: string, local: string | undefined, options) =>
        edit.append(context, path, local ?? "-", options),
      ),
    );
  changing(program.command("patch <path> [edits]"))
    .description("replace parts of a file; offsets refer to the content before any edit, and must rise")
    .option("--edit <offset:length:text>", "replace length bytes at offset by text; may be repeated", edited)
    .addHelpText("after", '\nWithout --edit, a JSON file or stdin: [{"offset": 0, "length": 3, "text": "new"}]')
    .action(connected(edit.patch));
  merging(changing(program.command("mv <source> <target>")))
    .description("move a file or directory; a target that ends in / is a directory to move into")
    .option("-f, --force", "replace a file at the target; it stays as a revision")
    .option("--if-target-revision <number>", "only if the target is at this revision", whole)
    .action(connected(move.mv));
  identified(program.command("adopt <path> [name]"))
    .description("give a plain name to an entry that needs a spelling: its present one in NFC, or another one")
    .action(connected(adopt));
  merging(changing(program.command("cp <source> <target>")))
    .description("copy a file within the volume")
    .option("-r, --recursive", "also a directory with all that is in it, as one transaction; the target must not exist")
    .option("-f, --force", "replace a file at the target; it stays as a revision")
    .option("--revision <number>", "an earlier revision of the source", positive)
    .option("--if-target-revision <number>", "only if the target is at this revision", whole)
    .action(connected(move.cp, ({ recursive }) => (recursive ? { rpc: "ChangeTree" } : undefined)));
  changing(program.command("ln <target> <path>"))
    .description("make a symbolic link, or replace one atomically; a relative target counts from the link's directory")
    .option("-s, --symbolic", "required, since Safefile makes no hard links")
    .option("-f, --force", "also replace a file; it stays as a revision")
    .action(connected(ln));
  identified(program.command("mkdir <path>"))
    .description("make a directory and its missing parents")
    .option("-p, --parents", "succeed when the directory exists already, unless --mode names another mode")
    .option("--mode <octal>", "permission bits, whatever the umask is", octal)
    .action(connected(move.mkdir));
  changing(program.command("chmod"))
    .argument("<mode>", "octal digits, 0 to 777", octal)
    .argument("<path>")
    .description("change the permission bits of a file or directory, as a revision")
    .action(connected(edit.chmod));
  changing(program.command("attr <path>"))
    .description(
      "change extended attributes of a file or directory, or the time of a file, as a revision; `stat` shows them",
    )
    .option("--set <name=value>", 'set an attribute, named without the "user." in front; may be repeated', pair)
    .option("--remove <name>", "remove an attribute; may be repeated", repeated)
    .option("--mtime <time>", "the modification time, as 2026-05-04T13:00:00Z, or how long ago, as 10min", (text) =>
      parseWhen(text, around.now()),
    )
    .action(connected(edit.attr));
  identified(program.command("tx <file>"))
    .description("make all changes that a JSON file (stdin: -) lists, or none")
    .option("--dry-run", "only list the changes, and check whether they would be committed")
    .addHelpText("after", TX_HELP)
    .action(
      connected((context, file: string, flags: TxFlags, command: Command) =>
        tx(context, file, flags, new TypedPaths(context, command, around.env.PWD)),
      ),
    );
}
