/**
 * A deployed path is a symbolic link to a numbered release directory. Its restore first restores that directory, and
 * then switches the link to it. This file builds the switch steps. Their paths lie outside the release directory, so
 * the job's lease does not cover them.
 */
import { hash } from "node:crypto";
import { chained, type Items, mapped } from "../model/async/sequences.js";
import type { Intent } from "../model/operation-request.js";
import type { FilePath } from "../model/paths/path.js";
import { releaseNote, releaseOf, releaseTarget } from "../model/paths/release.js";
import { bytesOfSpelling } from "../model/paths/spelling.js";
import type { RestoreDependencies } from "./dependencies.js";
import type { RestoreRequest } from "./request.js";
import { blank, left, type RestoreStep, stateOf } from "./step.js";

const INCOMPLETE = "The release has not come back whole, so the link was not switched to it.";

/**
 * The steps that point the link to the release that `steps` restore, and recreate its metadata file if that is missing.
 */
export async function switchSteps(
  { files }: RestoreDependencies,
  request: RestoreRequest,
  steps: Items<RestoreStep>,
): Promise<RestoreStep[]> {
  if (!request.switchTo) return await noteSteps(files, request, steps);
  const { link, release } = request.switchTo;
  const note = `${request.path}.json` as FilePath;
  const [liveLink, liveNote] = await files.peekAll([link, note]);
  const switching = stepOf(link, "symlink", liveLink?.link ? stateOf(liveLink) : "", releaseTarget(link, release), 2);
  if (!(await isWhole(steps))) return [left(switching, INCOMPLETE)];
  const noted = { ...switching, note: `It switches to release ${release}.` };
  return liveNote ? [noted] : [stepOf(note, "file", "", releaseNote(), 1), noted];
}

function stepOf(
  path: FilePath,
  type: RestoreStep["type"],
  seen: string,
  switchText: string,
  round: number,
): RestoreStep {
  return { ...blank, path, type, action: "RESTORED", seen, round, change: { kind: "RESTORE", switchText } };
}

/** A served release that was deleted needs no switch. But it is listed as a release only with its metadata file. */
async function noteSteps(files: RestoreDependencies["files"], request: RestoreRequest, steps: Items<RestoreStep>) {
  const { path, tree, target } = request;
  const link = /^(.+)\.releases\/\d+$/.exec(path)?.[1] as FilePath | undefined;
  if (!link || !tree || target !== undefined) return [];
  const note = `${path}.json` as FilePath;
  const [liveLink, liveNote, liveRelease] = await files.peekAll([link, note, path as FilePath]);
  const isServed = path === `${link}.releases/${releaseOf(link, liveLink?.link)}`;
  return isServed && !liveNote && !liveRelease && (await isWhole(steps))
    ? [stepOf(note, "file", "", releaseNote(), 1)]
    : [];
}

async function isWhole(steps: Items<RestoreStep>): Promise<boolean> {
  let hasSteps = false;
  for await (const { action } of steps) {
    if (action === "FAILED" || action === "LEFT") return false;
    hasSteps = true;
  }
  return hasSteps;
}

/**
 * Prevents the switch to an incomplete release: if an earlier step failed or was skipped, returns the switch step as
 * LEFT (not carried out). Undefined if the step may run.
 */
export const withheldSwitch = (
  step: RestoreStep,
  done: { filesFailed: number; filesLeft: number },
): RestoreStep | undefined =>
  step.change?.switchText && done.filesFailed + done.filesLeft > 0 ? left(step, INCOMPLETE) : undefined;

export function switchIntent({ path, type, seen }: RestoreStep, text: string): Intent {
  const source =
    type === "symlink"
      ? { from: "link" as const, target: bytesOfSpelling(text), sparesFile: true }
      : { from: "bytes" as const, bytes: Buffer.from(text), sha256: hash("sha256", text, "buffer") };
  const precondition = { etag: seen || undefined, ifRevision: undefined };
  return { path, kind: "WRITE", source, mode: undefined, precondition, createOnly: !seen };
}

/**
 * Moves the step for `link` to the front of an undo's plan. Undoing such a restore may delete the release directory, so
 * the link must first point back to the previous release, or readers would see a half-deleted one.
 */
export const withSwitchFirst = (steps: Items<RestoreStep>, link: FilePath): Items<RestoreStep> =>
  chained<RestoreStep>(
    mapped(steps, (step) => (step.path === link ? { ...step, round: -1 } : undefined)),
    mapped(steps, (step) => (step.path === link ? undefined : step)),
  );
