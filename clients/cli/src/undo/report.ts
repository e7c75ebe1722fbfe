import { FileType, RestoreAction, type RestoreItem, type RestoreProgress } from "@safefile/client";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import type { Output } from "../output.js";
import { Reasons } from "../reasons.js";
import { HIDDEN, remarksOn } from "../restore/restore.js";
import { checkComplete } from "../restore/watch.js";
import { caveatsDocument, permissionsDocument } from "../shown.js";

/** Prints what becomes of each path of an undo, and counts it. */
export class Report {
  readonly #counts = { restored: 0, deleted: 0, left: 0, failed: 0 };
  /** The paths that were not reverted. They are printed at the end, so that they do not scroll out of view. */
  readonly #open: { path: string; action: "left" | "failed"; reason: string }[] = [];
  readonly #notes = new Reasons();

  constructor(
    private readonly output: Output,
    private readonly isDryRun: boolean,
  ) {}

  async item(item: RestoreItem): Promise<void> {
    const { path, action, note, error } = item;
    if (action === RestoreAction.RESTORED) await this.#done(item, "restored", item.replaces ? "replace" : "restore");
    else if (action === RestoreAction.LEFT) this.#open.push({ path, action: "left", reason: note });
    else if (action === RestoreAction.FAILED) this.#open.push({ path, action: "failed", reason: error?.message ?? "" });
    else if (action === RestoreAction.DELETED) await this.#done(item, "deleted", "delete");
    else if (item.narrowed) await this.output.item({ event: "item", path, action: "kept", narrowed: true, note });
    if (note && (action === RestoreAction.RESTORED || item.narrowed || item.partial))
      this.#notes.add(path, shownName(note));
  }

  #done(item: RestoreItem, action: "restored" | "deleted", verb: string): Promise<void> {
    const { path } = item;
    const type = item.type === FileType.DIRECTORY ? "directory" : "file";
    this.#counts[action]++;
    const sourceRevision = Number(item.sourceRevision);
    const name = `${shownName(path)}${type === "directory" ? "/" : ""}`;
    return this.output.item(
      {
        event: "item",
        path,
        action,
        type,
        sourceRevision,
        ...(item.partial && { partial: true }),
        ...permissionsDocument(item),
      },
      `${this.isDryRun ? `would ${verb}` : action} ${name}${sourceRevision > 0 ? ` ${this.isDryRun && item.replaces ? "with" : "to"} revision ${sourceRevision}` : ""}`,
    );
  }

  /** Prints the sums. Throws unless every selected change is taken back. */
  async end(undoId: string, last: RestoreProgress): Promise<void> {
    const reasons = { left: new Reasons("left "), failed: new Reasons("failed ") };
    for (const { path, action, reason } of this.#open) {
      this.#counts[action]++;
      reasons[action].add(shownName(path), shownName(reason));
      await this.output.item({ event: "item", path, action, reason });
    }
    if (!this.output.json) await this.output.item({}, ...reasons.left.lines, ...reasons.failed.lines);
    for (const line of this.#notes.lines) this.output.note(line);
    // The service counts a failure at a path that the caller may not read, and sends no item for it.
    if (last.filesFailed > this.#counts.failed) this.output.note(`safefile: ${HIDDEN}`);
    this.#counts.failed = Math.max(this.#counts.failed, Number(last.filesFailed));
    const { restored, deleted, left, failed } = this.#counts;
    if (restored + deleted + left + failed === 0) {
      throw new CliError("Nothing to take back: no such change was made, or each is undone already.", EXIT.notFound);
    }
    const hasChanged = !this.isDryRun && restored + deleted > 0;
    // A directory that stays closed may have got the rights of its owner back.
    const unchanged = `${this.isDryRun || left === 0 ? "nothing" : "no file"} was changed`;
    const then = hasChanged ? `${this.output.proposal`undo --restore ${undoId}`} takes this back` : unchanged;
    await this.output.item(
      {
        event: "end",
        undoId: hasChanged ? undoId : null,
        restoreId: undoId,
        dryRun: this.isDryRun,
        ...this.#counts,
        ...caveatsDocument(last),
      },
      `${this.isDryRun ? "dry run: " : ""}${restored} restored, ${deleted} deleted, ${left} left, ${failed} failed; ${then}`,
    );
    for (const line of remarksOn(last, this.isDryRun)) this.output.note(`safefile: ${line}`);
    if (this.isDryRun && restored + deleted > 0)
      this.output.note(`${this.output.proposal`apply-plan ${undoId}`} does exactly this`);
    checkComplete(undoId, last, {
      paths_left: "`safefile log PATH` shows any later changes, which `safefile restore` would take back, too.",
    });
  }
}
