import type { Index } from "../../index/redis/index.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import { isSameRequest, ownedId, type RequestName } from "../../model/owned-id.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Receipt } from "../../model/receipt.js";
import { changeOf, type OperationRecord } from "../../model/record.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { Heads } from "../../storage/protocol/heads.js";
import type { Revisions } from "./revisions.js";

/** Finds the change that an earlier request made, so that a repeated call need not send its content again (I5). */
export class Outcomes {
  constructor(
    private readonly index: Index,
    private readonly journals: Journals,
    private readonly heads: Heads,
    private readonly revisions: Revisions,
  ) {}

  /** The change that the request made to `path`; undefined when it made none. */
  async find(request: RequestName, path: FilePath): Promise<OperationRecord | undefined> {
    const { identity, requestId } = request;
    if (requestId === "") return undefined;
    const known = await this.index.lookUp(ownedId(identity, requestId), [path]);
    if (known.earlier) return await this.recordOf(known.earlier, request);
    // The index in Redis does not know the request id, but it is updated asynchronously and may lag. So also search the
    // path's changes on the volume, from the newest back to the last one that the index has.
    const indexed = known.heads.get(path) ?? NO_OPERATION;
    for (let at = await this.revisions.head(path); at && at.record.operation !== indexed; ) {
      const end = await this.index.coverage.endAt(at, request, known);
      if (end) return end.earlier && (await this.recordOf(end.earlier, request));
      if (isSameRequest(at.record, request)) return at.record;
      // The next older change is in the index, so the lookup above has already ruled it out. Stop without reading its
      // record, since a damaged record would fail the call needlessly.
      if (at.change.baseOperation === indexed) return undefined;
      at = await this.heads.before(at.change);
    }
    return undefined;
  }

  /**
   * A *receipt* is the result of a committed operation, including its record. For a large transaction, that record has
   * only some of the changes. This method loads the changes of `paths`, and returns a receipt with those instead.
   */
  async withChangesAt(receipt: Receipt, paths: readonly FilePath[]): Promise<Receipt> {
    const { record } = receipt;
    if (!record?.large) return receipt;
    // Ignore read errors: the transaction has committed, so the call must not report a failure (I5).
    const found = await Promise.all(
      paths.map((path) => this.journals.find(record.operation, path).catch(() => undefined)),
    );
    const changes = paths.flatMap((path, at) => (found[at] && changeOf(found[at], path)) ?? []);
    return {
      ...receipt,
      record: { ...record, changes: changes.sort((left, right) => (left.path < right.path ? -1 : 1)) },
    };
  }

  private async recordOf(operation: OperationId, request: RequestName): Promise<OperationRecord | undefined> {
    const record = await this.journals.find(operation);
    return record && isSameRequest(record, request) ? record : undefined;
  }
}
