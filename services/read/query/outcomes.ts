import type { Index } from "../../index/redis/index.js";
import { NO_OPERATION } from "../../model/operation.js";
import { isSameRequest, ownedId, type RequestName } from "../../model/owned-id.js";
import type { FilePath } from "../../model/path.js";
import type { OperationRecord } from "../../model/record.js";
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
    const { earlier, heads } = await this.index.lookUp(ownedId(identity, requestId), [path]);
    if (earlier) {
      const record = await this.journals.find(earlier);
      return record && isSameRequest(record, request) ? record : undefined;
    }
    // The index hears of changes late, so those that it does not have yet are searched from the head back.
    const indexed = heads.get(path) ?? NO_OPERATION;
    for (let at = await this.revisions.head(path); at && at.record.operation !== indexed; ) {
      if (isSameRequest(at.record, request)) return at.record;
      // The record of an operation that is indexed is not needed here, and may be damaged.
      if (at.change.baseOperation === indexed) return undefined;
      at = await this.heads.before(at.change);
    }
    return undefined;
  }
}
