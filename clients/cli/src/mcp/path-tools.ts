/**
 * The tools that move paths, delete paths and create directories. Unlike the text tools, they accept links, and files
 * of any size and encoding.
 */

import { FileType, isReason } from "@safefile/client";
import { z } from "zod";
import { baseName, filePath } from "../command-context.js";
import { CliError } from "../failure.js";
import { refuseGitIn } from "./git.js";
import { checkNewPath } from "./host-path.js";
import { serviceEtag } from "./seen.js";
import { type AgentContext, defaulted, ETAG, optional, PATH, TEXT, tool } from "./tool.js";

export const GUARDED = z.strictObject({
  path: PATH,
  etag: optional(ETAG).describe("From read. Give it if you have read the file: the call fails if it has changed since"),
});

export const MOVE = GUARDED.extend({
  to: TEXT.describe("The new path. With / at its end: the directory into which it moves"),
});

export const guardOf = (etag: string | undefined) => (etag === undefined ? {} : { etag: serviceEtag(etag) });

export const move = tool({
  description:
    "Move or rename a file or a directory, and make missing parents. It never replaces what is at the new path.",
  input: MOVE,
  async run(context, input) {
    const { client, labels, signal } = context;
    const { path, target, condition } = await plannedMove(context, input);
    try {
      const { warnings } = (await client.move(path, target, { ...condition, labels, signal })).result;
      return { path, movedTo: target, ...(warnings.length > 0 && { warnings }) };
    } catch (error) {
      if (!isReason(error, "ALREADY_EXISTS")) throw error;
      throw new CliError(
        `${target} exists already. Nothing was changed; choose another name, delete it first, or end \`to\` with / to move into a directory.`,
      );
    }
  },
});

export async function plannedMove(context: AgentContext, { path: typed, to, etag }: z.output<typeof MOVE>) {
  const path = filePath(typed);
  const named = to.endsWith("/") ? to + baseName(path) : to;
  const target = filePath(named);
  await checkNewPath(context, named, target);
  return { path, target, condition: guardOf(etag) };
}

export const mkdir = tool({
  description: "Make a directory and its missing parents. It is no error if it exists. write needs none of this.",
  input: z.strictObject({ path: PATH }),
  async run(context, { path: typed }) {
    const { client, labels, signal } = context;
    const path = filePath(typed);
    await checkNewPath(context, typed.replace(/\/+$/, ""), path);
    try {
      const { revision } = await client.makeDirectory(path, { allowExisting: true, labels, signal });
      return { path, created: revision !== undefined };
    } catch (error) {
      if (!isReason(error, "ALREADY_EXISTS")) throw error;
      throw new CliError(`${path} exists already, and is no directory. Nothing was changed; choose another name.`);
    }
  },
});

export const remove = tool({
  description: "Delete a file, or a directory with all in it. undo with the same path brings it back.",
  input: GUARDED.extend({ recursive: defaulted(z.boolean(), false).describe("Needed for a directory") }),
  async run(context, { path: typed, etag, recursive }) {
    const { client, labels, signal } = context;
    const path = filePath(typed);
    if (recursive) await refuseGitIn(context, path);
    try {
      await client.remove(path, { ...guardOf(etag), recursive, labels, signal });
    } catch (error) {
      const isRefused = !recursive && isReason(error, "PATH_INVALID");
      const found = isRefused ? await client.stat(path, { signal }).catch(() => undefined) : undefined;
      if (found?.type !== FileType.DIRECTORY) throw error;
      throw new CliError(`${path} is a directory. Nothing was changed; give recursive to delete it with all in it.`);
    }
    return { path, deleted: true };
  },
});
