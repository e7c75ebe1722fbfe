import { count } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import type { Output } from "../output.js";
import type { Step } from "./plan.js";

/** Prints what becomes of each path of an undo, and counts it. */
export class Report {
  readonly #counts = { restored: 0, deleted: 0, left: 0, failed: 0 };

  constructor(
    private readonly output: Output,
    private readonly isDryRun: boolean,
  ) {}

  done(path: string, { from, to, toRevision }: Step): Promise<void> {
    const [action, verb, type] =
      to === "nothing" ? (["deleted", "delete", from] as const) : (["restored", "restore", to] as const);
    this.#counts[action]++;
    const sourceRevision = to === "file" ? Number(toRevision) : 0;
    const name = `${shownName(path)}${type === "directory" ? "/" : ""}`;
    return this.output.item(
      { event: "item", path, action, type, sourceRevision },
      `${this.isDryRun ? `would ${verb}` : action} ${name}${to === "file" ? ` to revision ${toRevision}` : ""}`,
    );
  }

  notDone(path: string, action: "left" | "failed", reason: string): Promise<void> {
    this.#counts[action]++;
    return this.output.item({ event: "item", path, action, reason }, `${action} ${shownName(path)}: ${reason}`);
  }

  /** Prints the sums. Throws unless every selected change is taken back. */
  async end(undoId: string): Promise<void> {
    const { restored, deleted, left, failed } = this.#counts;
    if (restored + deleted + left + failed === 0) {
      throw new CliError("Nothing to take back: no such change was made, or each is undone already.", EXIT.notFound);
    }
    const hasChanged = !this.isDryRun && restored + deleted > 0;
    const then = hasChanged ? `\`safefile undo --label undo=${undoId}\` takes this back` : "nothing was changed";
    await this.output.item(
      { event: "end", undoId: hasChanged ? undoId : null, dryRun: this.isDryRun, ...this.#counts },
      `${this.isDryRun ? "dry run: " : ""}${restored} restored, ${deleted} deleted, ${left} left, ${failed} failed; ${then}`,
    );
    if (failed > 0)
      throw new CliError(`${count(failed, "path")} failed. Remove the cause, then run the command again.`);
    if (left === 0) return;
    const advice = "`safefile log PATH` shows them, and `safefile rollback` goes back regardless.";
    throw new CliError(`Changes stay in ${count(left, "path")}. ${advice}`, EXIT.partial);
  }
}
