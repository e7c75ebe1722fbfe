import { changedLine, changeOptions, revisionLine, undoOfOperation } from "./change.js";
import type { ChangeFlags } from "./change-flags.js";
import { baseName, type CommandContext, filePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { noteLinksIn } from "./outward-links.js";
import { modeText, resultDocument, revisionDocument } from "./shown.js";
import { transfer } from "./sync/transfer.js";
import { type BatchFlags, inBatches } from "./tree-jobs.js";

export interface TargetFlags extends ChangeFlags, BatchFlags {
  /** Replace a file at the target. */
  readonly force?: boolean;
  readonly ifTargetRevision?: number;
}

/** `mv SOURCE TARGET` */
export async function mv(context: CommandContext, from: string, to: string, options: TargetFlags): Promise<void> {
  const { client, output, signal, timeoutMs } = context;
  const source = filePath(from);
  const target = targetPath(source, to);
  if (options.inBatches)
    return await inBatches(context, { action: "move", path: source, target, merge: options.merge }, options);
  const { result, sourceRevision } = await client.move(source, target, {
    ...targetOptions(options),
    deadlineMs: timeoutMs,
    signal,
  });
  const document = {
    ...resultDocument(result),
    sourceRevision: sourceRevision ? revisionDocument(sourceRevision) : null,
  };
  const undo = undoOfOperation(output, result);
  await output.result(document, `${source} is now ${target}, ${revisionLine(result)}; undo with ${undo}`);
  output.warn(result.warnings);
}

/** `cp SOURCE TARGET` */
export async function cp(
  context: CommandContext,
  from: string,
  to: string,
  options: TargetFlags & { readonly revision?: number; readonly recursive?: boolean },
): Promise<void> {
  const { client, output, signal } = context;
  const source = filePath(from);
  const target = targetPath(source, to);
  if (options.inBatches) {
    await inBatches(context, { action: "copy", path: source, target, merge: options.merge }, options);
    if (options.watch !== false) await noteLinksIn(context, source);
    return;
  }
  const revision = options.revision === undefined ? {} : { revision: options.revision };
  if (options.recursive) {
    const { etag, ifRevision, force, ifTargetRevision, ...flags } = options;
    const conditions = { ...(etag !== undefined && { etag }), ...(ifRevision !== undefined && { ifRevision }) };
    const there = ifTargetRevision === undefined ? {} : { targetPrecondition: { ifRevision: ifTargetRevision } };
    const step = {
      action: "copy",
      path: source,
      target,
      overwrite: force ?? false,
      ...there,
      ...conditions,
      ...revision,
    } as const;
    const { result, changedCount } = await transfer(context, `copy ${source}`, [step], flags);
    const line = `${source} is copied to ${target}: ${changedCount} ${changedCount === 1 ? "path" : "paths"}, operation ${result.operationId}`;
    await output.result({ ...resultDocument(result), changedCount }, line);
    output.warn(result.warnings);
    if (changedCount > 1) await noteLinksIn(context, source);
    return;
  }
  const result = await client.copy(source, target, { ...targetOptions(options), ...revision, signal });
  await output.result(resultDocument(result), changedLine(target, result));
  output.warn(result.warnings);
}

/** `mkdir PATH` */
export async function mkdir(
  { client, output, signal }: CommandContext,
  typed: string,
  options: ChangeFlags & { readonly parents?: boolean; readonly mode?: number },
): Promise<void> {
  const path = filePath(typed);
  const mode = options.mode === undefined ? {} : { mode: options.mode };
  const allowExisting = options.parents ?? false;
  const result = await client.makeDirectory(path, { ...changeOptions(options), ...mode, allowExisting, signal });
  const there = result.revision === undefined ? result.file?.mode : undefined;
  if (options.mode !== undefined && there !== undefined && there !== options.mode)
    throw new CliError(`${path} is there already, with mode ${modeText(there)}. Nothing was changed.`, EXIT.conflict);
  const line = result.revision === undefined ? `${path} is there already` : `${path} is made`;
  await output.result(resultDocument(result), line);
  output.warn(result.warnings);
}

/**
 * Resolves the target. A trailing slash means "into this directory": the source `a/b` and the target `c/` give `c/b`.
 */
function targetPath(source: string, typed: string): string {
  return filePath(typed.endsWith("/") ? `${typed}${baseName(source)}` : typed);
}

function targetOptions(options: TargetFlags) {
  const { force, ifTargetRevision } = options;
  return {
    ...changeOptions(options),
    overwrite: force ?? false,
    ...(ifTargetRevision === undefined ? {} : { targetPrecondition: { ifRevision: ifTargetRevision } }),
  };
}
