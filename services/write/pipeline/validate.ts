import { ArgumentInvalidError, PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import { forEachInSlices } from "../../model/async/event-loop.js";
import { type Intent, isGuarded, type Operation } from "../../model/operation-request.js";
import { ancestorsOf, pathHash } from "../../model/paths/path.js";
import type { Batons } from "../../storage/protocol/batons.js";
import {
  codeOf,
  type Direction,
  type DryRunOptions,
  NotPlainError,
  type Stat,
  type Volume,
} from "../../volume/volume.js";
import type { Contents } from "./contents.js";
import { checkExpectedLink } from "./link-rule.js";
import type { Plan } from "./plan.js";
import { needsFile } from "./preconditions.js";

const PARALLEL = 16;

/** The first stage of the write pipeline. It runs the checks that need no lock, cheapest first, and changes nothing. */
export class Validate {
  constructor(
    private readonly volume: Volume,
    private readonly batons: Batons,
    private readonly contents: Contents | undefined,
  ) {}

  async run(operation: Operation): Promise<Plan> {
    operation.signal.throwIfAborted();
    if (operation.intents.length + operation.checks.length > 1) await checkDistinct(operation);
    await eachOf(operation.intents, PARALLEL, (intent) => this.checkLive(intent, operation));
    const { contents } = this;
    if (contents) await eachOf(operation.intents, PARALLEL, (intent) => contents.checkSent(intent, operation));
    // Authorize new symlinks here only for a dry run. A real change does so in the stage `verify`, after its request id
    // has been looked up. Otherwise the retry of a committed request could be refused here, instead of getting its
    // original outcome (I5).
    if (operation.validateOnly)
      await eachOf(operation.intents, PARALLEL, (intent) =>
        checkExpectedLink(this.volume, intent, operation.linkRights),
      );
    return { operation } as Plan;
  }

  /**
   * Refuses a path that leads through a symlink, mount or special file, or whose entry has the wrong type for the
   * change. Such entries are never followed or opened (I12).
   *
   * This request may be a retry, and its first attempt may have created the offending entry. A retry must get the
   * original outcome instead of an error (I5). So for a path with a history, the error is left to the stage `backup`,
   * which looks up the request id first. A `validate_only` request has no later stages, so it gets all errors here,
   * including those for missing files.
   */
  private async checkLive(intent: Intent, operation: Operation): Promise<void> {
    const { path } = intent;
    const isLastStage = operation.validateOnly;
    // A cached baton (ownership record) shows that the path has a history, so leave the check to `backup`.
    if (!isLastStage && this.batons.guess(pathHash(path))) return;
    const needed = needsFile(intent) && isLastStage;
    try {
      const stats = await this.volume.peek(path);
      if (!stats && needed) throw new PathNotFoundError({ path });
      if (stats) checkType(intent, stats);
      if (isLastStage && !intent.keepsDirectory)
        await this.volume.dryRun(path, directionOf(intent), dryRunOptionsOf(intent, operation));
    } catch (error) {
      const obstacle = error instanceof NotPlainError ? new PathNotPlainError({ path, what: error.what }) : error;
      if (obstacle instanceof PathNotPlainError) {
        if (isLastStage || !(await this.batons.probe(path))) throw obstacle;
        return;
      }
      if (codeOf(error) !== "ENOENT") throw error;
      if (needed) throw new PathNotFoundError({ path });
    }
  }
}

export const directionOf = ({ kind, source }: Intent): Direction =>
  source || kind === "MAKE_DIRECTORY" ? "in" : "out";

export function dryRunOptionsOf(intent: Intent, operation: Operation): DryRunOptions {
  const { source } = intent;
  const isRevision = source?.from === "revision";
  const comesBack = operation.intents.length === 1 && (operation.isRestore || isRevision);
  const restoredEntry = comesBack ? { sizeBytes: isRevision ? source.sizeBytes : 0 } : undefined;
  return { isGuarded: isGuarded(intent, operation), restoredEntry, keepsEntry: intent.inPlace };
}

/**
 * The kinds of change that act on a symlink itself. Other kinds are refused on a symlink, because callers would expect
 * them to follow the link, which the service never does.
 */
const FOR_LINKS: ReadonlySet<Intent["kind"]> = new Set(["DELETE", "MOVE", "COPY", "ROLLBACK", "RESTORE"]);

/** Throws PATH_INVALID unless the change fits what is there. */
export function checkType(intent: Intent, { type }: Pick<Stat, "type">): void {
  const { path, kind, source, keepsDirectory, replacesLink } = intent;
  if (type === "symlink" && (FOR_LINKS.has(kind) || source?.from === "link" || (replacesLink && kind === "WRITE")))
    return;
  // Creating a directory at an occupied path is left to the preconditions, which report ALREADY_EXISTS.
  const isFree = kind === "MAKE_DIRECTORY" && !keepsDirectory && (type === "directory" || type === "file");
  const wanted = kind === "REMOVE_DIRECTORY" || keepsDirectory ? "directory" : "file";
  if (type !== wanted && !isFree) throw new PathNotPlainError({ path, what: type });
}

/** Throws INVALID_ARGUMENT when an operation names a path twice, or changes both a file and a path below it. */
async function checkDistinct({ intents, checks }: Operation): Promise<void> {
  const files = new Set<string>();
  const seen = new Set<string>();
  for (const { path } of [...intents, ...checks]) {
    if (seen.has(path)) throw new ArgumentInvalidError({ field: "path", problem: `${path} is named twice` });
    seen.add(path);
  }
  for (const { path, kind } of intents) if (!kind.endsWith("_DIRECTORY")) files.add(path);
  await forEachInSlices(intents, ({ path }) => {
    if (ancestorsOf(path).some((above) => files.has(above)))
      throw new ArgumentInvalidError({ field: "path", problem: `${path} lies below another path of the operation` });
  });
}
