import { type Command, Option } from "commander";
import { exportTree, importTree } from "../archives.js";
import type { Invocation } from "../invocation.js";
import { exclude, excludeFrom, include, pair, underLock, whole } from "./options.js";
import { atPoint } from "./point.js";

/** Adds the commands that write and read tar archives. */
export function addArchives(program: Command, { connected, around }: Invocation): void {
  atPoint(program.command("export <path>"), around)
    .description("write a file or directory, as it is or as it was, to stdout as a tar archive; / is the whole volume")
    .addOption(include())
    .addOption(exclude())
    .addOption(excludeFrom())
    .option("--allow-incomplete", "leave out and name what cannot be exported, such as pipes and damaged files")
    .option("-o, --output <file>", "write this file, which appears only when complete; .gz and .tgz are compressed")
    .action(connected(exportTree, () => ({ rpc: "ExportTree", isCopy: true })));
  program
    .command("import <local> <path>")
    .description("unpack a tar archive (plain, gzip or zstd; - is stdin) in a directory, as one job that can be undone")
    .option("--strip-components <number>", "remove this many leading names from each path", whole)
    .addOption(
      new Option("--overwrite <policy>", "what to do with files that exist")
        .choices(["always", "never", "if-changed", "if-newer"])
        .default("always"),
    )
    .option("--keep-owners", "give entries the numeric owners that the archive names; for administrators")
    .option("--allow-incomplete", "leave out and name what cannot be imported, such as sockets and pipes")
    .option("--label <key=value>", "stored with each revision; may be repeated", pair)
    .option("--dry-run", "only print what would be done")
    .option("--request-id <id>", "the id of an earlier call, to repeat it safely")
    .option("--no-watch", "send the archive, start the job and return")
    .addOption(underLock())
    .action(connected(importTree));
}
