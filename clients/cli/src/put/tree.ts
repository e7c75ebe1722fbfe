import { randomUUID } from "node:crypto";
import { isReason, SyncError } from "@safefile/client";
import { composedIn } from "@safefile/client/internal/sync/composed-names";
import { againIfChanged, LocalChangeError } from "@safefile/client/internal/sync/local-change";
import { type LocalFile, type LocalLink, type LocalTree, walkLocal } from "@safefile/client/internal/sync/local-tree";
import { noteOutwardLinks, readFiles, wentAway } from "@safefile/client/internal/sync/source-tree";
import { batchesOf, digestOfSteps } from "@safefile/client/internal/sync/transfer";
import type { CommandContext } from "../command-context.js";
import { excludesOf } from "../excludes.js";
import { CliError, EXIT, failureOf } from "../failure.js";
import { shownName } from "../names.js";
import { observed, transfer } from "../sync/transfer.js";
import { isRefusal, type Piece, pieceOf, sameIn, writtenIn } from "./batches.js";
import { PutDirectories } from "./directories.js";
import type { PutOptions } from "./file.js";
import { againWith, PutReport } from "./report.js";
import { putSingly } from "./singly.js";

/**
 * Matches the suffix `.singly-N` of a request id. With --in-batches, a tree is written in several transactions. If
 * batch N is rejected, the rest is written file by file, and the id that is printed for a rerun gets this suffix. The
 * rerun then switches at the same batch, so it repeats the same requests and writes nothing twice.
 */
const SINGLY = /\.singly-(\d+)$/;

const FILE_BY_FILE = "No file of the tree was written. With --in-batches, the command writes each file that it can.";

/** `put -r` */
export async function putTree(
  context: CommandContext,
  local: string,
  target: string,
  options: PutOptions,
): Promise<void> {
  const { output, signal } = context;
  const tree = await walkLocal(local, signal, {
    links: options.links ?? true,
    isExcluded: await excludesOf(context, { path: target, local }, options),
    isComposed: composedIn(context.client, target, signal),
  });
  const report = new PutReport(context, tree, options.dryRun ?? false);
  for (const entry of [...tree.leftOut, ...tree.vanished.map(wentAway)]) await report.leaveOut(entry);
  for (const { path, reason } of tree.skipped) output.note(`safefile: ${path}: skipped: ${reason}`);
  await noteOutwardLinks(observed(context), tree.links, target);
  await new TreePut(context, tree, target, options, report).run(local);
}

/**
 * Writes a tree in one transaction. With --in-batches it takes several if the tree is too large for one, and if the
 * service rejects a transaction, all remaining files are written individually.
 */
class TreePut {
  readonly #run: string;
  /** The index of the first batch that is written file by file. Infinity if there is none. */
  #singlyFrom: number;
  #batchesDone = 0;
  /** A directory that the caller may not make. */
  #denied: string | undefined;
  /** What is still to be written, by relative path. */
  readonly #open: Map<string, LocalFile | LocalLink>;

  constructor(
    private readonly context: CommandContext,
    private readonly tree: LocalTree,
    private readonly target: string,
    private readonly options: PutOptions,
    private readonly report: PutReport,
  ) {
    const { requestId = randomUUID() } = options;
    this.#run = requestId.replace(SINGLY, "");
    this.#singlyFrom = Number(SINGLY.exec(requestId)?.[1] ?? Number.POSITIVE_INFINITY);
    this.#open = new Map([...tree.files, ...tree.links].map((entry) => [entry.relative, entry]));
  }

  async run(local: string): Promise<void> {
    const { context, options, report } = this;
    let requestId = options.requestId ?? this.#run;
    try {
      if (!options.inBatches && this.#singlyFrom === Number.POSITIVE_INFINITY)
        await againIfChanged(observed(context), () => this.#inBatches(local));
      else if (this.#singlyFrom > 0 || options.dryRun) await this.#inBatches(local);
      if (this.#singlyFrom === Number.POSITIVE_INFINITY || options.dryRun) return await report.end(requestId, false);
    } catch (error) {
      const isLocal = error instanceof LocalChangeError;
      if (error instanceof CliError || (error instanceof SyncError && !isLocal) || options.dryRun) throw error;
      if (!options.inBatches && isLocal) throw error;
      if (!options.inBatches && isRefusal(error)) {
        const failure = failureOf(error, context.address);
        const advice = [failure.advice, FILE_BY_FILE].filter(Boolean).join(" ");
        throw new CliError(failure.message, failure.exitCode, { cause: error, failure: { ...failure, advice } });
      }
      if (!isLocal && !isRefusal(error)) {
        const failure = failureOf(error, context.address);
        const isUnreached = failure.code === "UNAVAILABLE" && !failure.reason && failure.outcome !== "UNKNOWN";
        const advice = [isUnreached && failure.advice, againWith(requestId)].filter(Boolean).join(" ");
        throw new CliError(failure.message, failure.exitCode, { failure: { ...failure, requestId, advice } });
      }
      requestId = `${this.#run}.singly-${this.#batchesDone}`;
      const cause = isLocal
        ? `${shownName(error.local)} has changed meanwhile`
        : "the tree cannot be written in one transaction";
      context.output.note(`safefile: ${cause}, so each file is written by itself`);
    }
    const directories = new PutDirectories(context, options, this.#pathOf, { is: "calls" });
    await directories.make(this.tree.directories, (path, error) => report.fail(path, error));
    for (const [relative, mode] of directories.narrowed) await report.narrowings.add(this.#pathOf(relative), mode);
    await this.#leaveOutBlocked(directories);
    const open = [...this.#open.values()];
    const files = await directories.fit(open.filter((entry): entry is LocalFile => !("target" in entry)));
    const singles = {
      entries: [...files, ...open.filter((entry) => "target" in entry)],
      run: this.#run,
      report,
      pathOf: this.#pathOf,
    };
    await report.end(requestId, await putSingly(context, singles, options));
  }

  /** A policy may allow the files of a directory, but not the directory itself. Their writes then make it. */
  async #inBatches(local: string): Promise<void> {
    try {
      await this.#writeBatches(local);
    } catch (error) {
      const path = isReason(error, "PERMISSION_DENIED") ? error.metadata.path : undefined;
      const isImplicit = this.tree.directories.some((each) => !each.isEmpty && this.#pathOf(each.relative) === path);
      if (!isImplicit || this.#denied !== undefined || this.#batchesDone > 0) throw error;
      this.#denied = path;
      await this.#writeBatches(local);
    }
  }

  async #writeBatches(local: string): Promise<void> {
    const { context, options, report, target } = this;
    const written: Piece[] = [];
    try {
      const pieces = await this.#piecesOf(local);
      const batches = batchesOf(options.inBatches ? pieces : pieces.filter(({ step }) => step));
      if (batches.length > 1 && !options.inBatches)
        throw new CliError(
          "The tree has too many entries for one transaction. Nothing was changed; add --in-batches, each of which is atomic by itself.",
          EXIT.usage,
        );
      for (const [at, batch] of batches.entries()) {
        if (!options.dryRun && at >= this.#singlyFrom) return;
        // A dry run validates only the first batch, because later batches depend on the changes of earlier ones.
        if (!options.dryRun || at === 0) await this.#send(batch);
        this.#batchesDone++;
        for (const piece of batch) written.push(piece);
      }
    } finally {
      const isListed = context.output.json && !options.dryRun && written.length > 0;
      const files = isListed ? await writtenIn(context, target, new Set(report.operationIds)) : undefined;
      for (const { step, entry, narrowedMode } of written) {
        if (step && narrowedMode !== undefined) await report.narrowings.add(step.path, narrowedMode);
        if (!step || !entry) continue;
        const revision = files?.get(step.path)?.revision;
        this.#open.delete(entry.relative);
        await report.succeed(step.path, entry, "written", revision ? { revision: Number(revision) } : {});
      }
    }
  }

  async #send(batch: readonly Piece[]): Promise<void> {
    const { context, options } = this;
    const steps = batch.flatMap(({ step }) => step ?? []);
    if (steps.length === 0) return;
    // A file that this run narrows needs no named mode in a rerun, which must have the same id.
    const writes = steps.flatMap((step) => (step.action === "directory" ? [] : { ...step, keepRights: undefined }));
    const requestId = `${this.#run}.${digestOfSteps(writes.length > 0 ? writes : steps, options.label)}`;
    try {
      const { result } = await transfer(context, `put ${this.target || "."}`, steps, { ...options, requestId });
      if (options.dryRun) return;
      this.report.operationIds.push(result.operationId);
      this.report.countCaveats(result);
    } catch (error) {
      // REQUEST_ID_REUSED means that the service knows this id from a request with other steps. Here that counts as
      // success. The id is a digest of the file steps, so an earlier run has written exactly these files. That run also
      // had steps to create directories, which this run omits because they now exist.
      if (!isReason(error, "REQUEST_ID_REUSED")) throw error;
    }
  }

  async #piecesOf(local: string): Promise<Piece[]> {
    const { context, options, report, tree } = this;
    const directories = new PutDirectories(context, options, this.#pathOf, { is: "steps", denied: this.#denied });
    await directories.make(tree.directories, (_, error) => Promise.reject(error));
    const files = tree.files.filter(({ relative }) => this.#open.has(relative));
    const { digested, unread, vanished, changing } = await readFiles(observed(context), local, files);
    const isSame = options.ifChanged ? await sameIn(context, this.target, digested, options) : undefined;
    const unsteady = changing.map((file) => ({ ...wentAway(file), reason: "it keeps changing; stop its writer" }));
    for (const entry of [...unread, ...vanished.map(wentAway), ...unsteady]) await report.leaveOut(entry);
    const read = new Set(digested.map(({ relative }) => relative));
    for (const { relative } of files) if (!read.has(relative)) this.#open.delete(relative);
    // Every directory takes a position in the list, even if it exists and needs no step. So a rerun, which finds more
    // directories in place, splits the list into the same batches.
    const pieces: Piece[] = tree.directories.map(({ relative }) => ({
      step: directories.steps.get(this.#pathOf(relative)),
      narrowedMode: directories.narrowed.get(relative),
    }));
    const links = tree.links.filter(({ relative }) => this.#open.has(relative));
    for (const entry of [...(await directories.fit(digested)), ...links]) {
      const path = this.#pathOf(entry.relative);
      if (!isSame?.(entry)) pieces.push(pieceOf(path, entry, options));
      else if (this.#open.delete(entry.relative)) await report.succeed(path, entry, "unchanged");
    }
    return pieces;
  }

  /** Reports the entries whose directory could not be made. */
  async #leaveOutBlocked(directories: PutDirectories): Promise<void> {
    for (const entry of this.#open.values()) {
      const reason = directories.obstacleTo(entry.relative);
      if (reason === undefined) continue;
      await this.report.leaveOut({ path: shownName(entry.local), type: "file", reason });
      this.report.pass(entry);
      this.#open.delete(entry.relative);
    }
  }

  readonly #pathOf = (relative: string): string => [this.target, relative].filter((part) => part !== "").join("/");
}
