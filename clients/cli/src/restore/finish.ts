import { OverwritePolicy, type Restore, type RestoreProgress, RestoreState } from "@safefile/client";
import { asHint } from "#services/model/async/hint.js";
import { isOfName } from "#services/model/patterns/exclude.js";
import type { CommandContext } from "../command-context.js";
import { msOf } from "../shown.js";

type Request = NonNullable<Restore["request"]>;
type Option = readonly [name: string, value: string];

const POLICIES: Partial<Record<OverwritePolicy, string>> = {
  [OverwritePolicy.NEVER]: "never",
  [OverwritePolicy.IF_CHANGED]: "if-changed",
  [OverwritePolicy.IF_NEWER]: "if-newer",
};

/** Whether the job has ended before it had gone through its plan. */
export const isStopped = ({ state }: RestoreProgress): boolean =>
  state === RestoreState.CANCELLED || state === RestoreState.FAILED;

/**
 * The command that finishes a restore which has stopped halfway. The user's own command may not: a relative time has
 * moved on, a deleted directory is back in part, and a plan is out of date. Empty if no command says the same.
 */
export async function finishLines({ client, output, signal }: CommandContext, restoreId: string): Promise<string[]> {
  const read = (id: string) => asHint(client.getRestore(id, { signal }));
  const { request, progress } = (await read(restoreId)) ?? {};
  if (!request || request.dryRun || !progress || progress.filesDone === progress.filesTotal) return [];
  const point = optionOf(request.point.case === "planId" ? (await read(request.point.value))?.request : request);
  const policy = POLICIES[request.overwritePolicy];
  if (!point) return [];
  const options: Option[] = [
    point,
    ...(request.targetPath ? [["to", request.targetPath] as const] : []),
    ...(policy ? [["overwrite", policy] as const] : []),
    // As a glob, a name is a path. The option would match it at any depth.
    ...request.include.map((glob) => ["include", isOfName(glob) ? `/${glob}` : glob] as const),
    ...request.exclude.map((glob) => ["exclude", glob] as const),
  ];
  // The lines of an ignore file, and a glob that looks like an option, cannot be spelled on a command line. There, `!`
  // makes an exception, and braces and groups are refused.
  if ([...request.include, ...request.exclude].some((glob) => /^([-!]|\w+:\/\/)|[{(]/.test(glob))) return [];
  const { tree, deleteExtra, keepTimes, allowWriters } = request;
  const switches = Object.entries({
    tree,
    "delete-extra": deleteExtra,
    "keep-times": keepTimes,
    "allow-writers": allowWriters,
  });
  const end = switches.map(([name, isOn]) => (isOn ? ` --${name}` : "")).join("");
  const texts = ["restore ", ...options.map(([name]) => ` --${name} `), end];
  const values = [request.path, ...options.map(([, value]) => value)];
  return [`${output.proposal(Object.assign(texts, { raw: texts }), ...values)} does the rest`];
}

function optionOf(request: Request | undefined): Option | undefined {
  const point = request?.point;
  if (point?.case === "asOfTime") return ["as-of", new Date(msOf(point.value)).toISOString()];
  if (point?.case === "asOfOperation") return ["as-of-operation", point.value];
  return point?.case === "asOfSnapshot" ? ["snapshot", point.value] : undefined;
}
