/** Names the symbolic links that lead out of a tree of the volume, for the commands that copy such a tree. */
import { FileType, SafefileError } from "@safefile/client";
import { outwardWarning } from "@safefile/client/internal/paths/outward-link";
import type { CommandContext } from "./command-context.js";
import { ExportReader, NoExportError } from "./get/export-reader.js";
import { ServedVolume } from "./host-volume.js";

/** Warns if the link at `path` leads out of `tree`. A link that is copied by itself is no entry of a tree. */
export function noteLink({ output }: CommandContext, tree: string, path: string, target: Uint8Array): void {
  const warning = path !== tree && outwardWarning(path.slice(tree === "" ? 0 : tree.length + 1), target);
  if (warning) output.doubt(path, warning);
}

/** Returns a function that takes each chunk of the export of `tree`, and warns of such links in it. */
export function linkNoterOf(context: CommandContext, tree: string): (chunk: Uint8Array) => void {
  let reader: ExportReader | undefined = new ExportReader();
  return (chunk) => {
    try {
      for (const part of reader?.take(chunk) ?? [])
        if (!(part instanceof Uint8Array) && part.link) noteLink(context, tree, part.path, part.link);
    } catch (error) {
      if (!(error instanceof NoExportError)) throw error;
      reader = undefined;
      context.output.doubt(tree, "its links could not be checked");
    }
  };
}

/** Looks for such links by a listing, after the service has copied the tree. A failure here does not undo that copy. */
export async function noteLinksIn(context: CommandContext, tree: string): Promise<void> {
  const { client, output, signal } = context;
  try {
    if (!(await new ServedVolume(context).has(tree))) return;
    for await (const { path, type, linkTarget } of client.list(tree, { recursive: true, signal, onLeftOut() {} }))
      if (type === FileType.SYMLINK) noteLink(context, tree, path, linkTarget);
  } catch (error) {
    if (!(error instanceof SafefileError)) throw error;
    // The service lists no single file.
    if (error.reason !== "PATH_INVALID") output.doubt(tree, `its links could not be checked: ${error.message}`);
  }
}
