import path from "node:path";
import type { TransactionChange, TransactionStep } from "@safefile/client";
import { changeOptions } from "./change.js";
import { type CommandContext, count } from "./command-context.js";
import { readDocument } from "./local-content.js";
import { fileDocument, resultDocument, revisionDocument } from "./shown.js";
import { readSteps } from "./steps.js";
import type { TypedPaths } from "./typed-paths.js";

export interface TxFlags {
  readonly requestId?: string;
  readonly label?: Readonly<Record<string, string>>;
  readonly dryRun?: boolean;
}

/** `tx FILE` */
export async function tx(context: CommandContext, local: string, options: TxFlags, paths: TypedPaths): Promise<void> {
  const { client, output, signal, now } = context;
  const document = await readDocument(local, signal);
  await convertPaths(paths, document);
  const steps = await readSteps(document, local === "-" ? "." : path.dirname(local), now());
  const validateOnly = options.dryRun ?? false;
  const { result, items } = await client.transaction(steps, { ...changeOptions(options), validateOnly, signal });
  const said = validateOnly
    ? `${count(steps.length, "step")} would be committed`
    : `${count(steps.length, "step")} committed as operation ${result.operationId}`;
  const lines = validateOnly ? steps.flatMap(plannedLine) : items.map((item, at) => lineOf(steps[at]!, item));
  await output.result({ ...resultDocument(result), items: items.map(documentOf) }, ...lines, said);
  output.warn(result.warnings);
}

/** Reads the paths of the steps as those of a command line. Malformed steps are skipped; `readSteps` reports them. */
async function convertPaths(paths: TypedPaths, document: unknown): Promise<void> {
  for (const step of Array.isArray(document) ? document : [])
    for (const name of ["path", "target"])
      if (typeof step?.[name] === "string" && step[name] !== "") step[name] = await paths.meantBy(step[name]);
}

/** Formats a step for a dry run. A "check" step changes nothing, so it gets no line. */
function plannedLine(step: TransactionStep): string[] {
  const verb = step.action === "attributes" ? "set the attributes of" : step.action;
  return step.action === "check" ? [] : [`would ${verb} ${step.path}${"target" in step ? ` to ${step.target}` : ""}`];
}

function documentOf({ path: about, file, revision, backupRevision }: TransactionChange) {
  return {
    path: about,
    file: file === undefined ? null : fileDocument(file),
    revision: revision === undefined ? null : revisionDocument(revision),
    backupRevision: Number(backupRevision),
  };
}

function lineOf(
  { action, path: source }: TransactionStep,
  { path: about, revision, backupRevision }: TransactionChange,
) {
  const name = about === source ? about : `${source} to ${about}`;
  const made = revision === undefined ? "" : `: revision ${revision.revision}`;
  const undo = backupRevision > 0n ? `; revision ${backupRevision} holds what was there before` : "";
  return `${action} ${name}${made}${undo}`;
}
