import { describe, type Reported } from "./reported.js";
import { Violation } from "./violation.js";

/** The files that a snapshot lists, by path. */
export type Listing = ReadonlyMap<string, Pick<Reported, "revision" | "sha256">>;

/** What a snapshot has shown, and what was known around its call. The verdict holds each history against it. */
export class SnapshotRecord {
  /** The changes around the call, by id, with a path on which the snapshot has them, or lacks them. */
  private readonly inside = new Map<string, string>();
  private readonly outside = new Map<string, string>();

  constructor(
    readonly name: string,
    readonly files: Listing,
    /** The newest revision of each path that was acknowledged before the call. */
    private readonly floors: ReadonlyMap<string, number>,
    /** When the call was answered. */
    readonly madeMs: number,
  ) {}

  /**
   * The snapshot must have a state that the path had during the call, and all or none of each change.
   * `history` is whole and oldest first.
   */
  compare(path: string, history: readonly Reported[]): void {
    const floor = this.floors.get(path) ?? 0;
    const last = history.findLastIndex(({ timeMs = 0 }) => timeMs <= this.madeMs) + 1;
    const file = this.files.get(path);
    // A listing does not tell by which deletion a file is absent, so several revisions may fit.
    const fitting: number[] = [];
    for (let revision = floor; revision <= last; revision++) {
      const sha256 = history[revision - 1]?.sha256 ?? "";
      if (file ? file.revision === revision && file.sha256 === sha256 : sha256 === "") fitting.push(revision);
    }
    if (fitting.length === 0)
      throw Violation.at(
        path,
        `snapshot ${this.name} has one of the revisions ${floor} to ${last}`,
        file ? describe({ ...file, path, id: "" }) : "no file",
      );
    for (const { id } of history.slice(floor, fitting[0])) this.note(id, path, this.inside);
    for (const { id } of history.slice(fitting.at(-1), last)) this.note(id, path, this.outside);
  }

  private note(id: string, path: string, side: Map<string, string>): void {
    if (id === "") return;
    side.set(id, path);
    if (this.inside.has(id) && this.outside.has(id))
      throw Violation.at(
        path,
        `snapshot ${this.name} has all of ${id} or none`,
        `it has it on ${this.inside.get(id)} and not on ${this.outside.get(id)}`,
      );
  }
}
