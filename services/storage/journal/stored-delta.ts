/**
 * Converts deltas to and from their stored form, the message `Loan` of storage.proto. Its `lender` is the delta base.
 */

import * as stored from "../../gen/safefile/storage/v1/storage_pb.js";
import type { Delta, RevisionId, Run } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { WireFields } from "../../model/wire-fields.js";

const ID = stored.RevisionIdSchema.field;
const LOAN = stored.LoanSchema.field;

export const encodeRevisionId = ({ operation, path, revision }: RevisionId): stored.RevisionId => ({
  $typeName: "safefile.storage.v1.RevisionId",
  operationId: operation,
  path,
  revision: BigInt(revision),
});

export const decodeRevisionId = (fields: WireFields): RevisionId => ({
  operation: fields.text(ID.operationId) as OperationId,
  path: fields.text(ID.path) as FilePath,
  revision: fields.number(ID.revision),
});

export const encodeDelta = ({ deltaBase, baseSha256, runs }: Delta): stored.Loan => ({
  $typeName: "safefile.storage.v1.Loan",
  lender: encodeRevisionId(deltaBase),
  lenderSha256: baseSha256,
  runs: runs.flatMap(({ source, offset, length }) => [source ? 0n : BigInt(offset + 1), BigInt(length)]),
});

export function decodeDelta(fields: WireFields): Delta {
  const lender = fields.message(LOAN.lender);
  const numbers = fields.numbers(LOAN.runs);
  if (!lender) throw new RangeError("the record has a delta without a base");
  const runs: Run<"own">[] = [];
  for (let at = 0, ownBytes = 0; at < numbers.length; at += 2) {
    const position = numbers[at]!;
    const length = numbers[at + 1]!;
    runs.push(
      position > 0 ? { source: undefined, offset: position - 1, length } : { source: "own", offset: ownBytes, length },
    );
    if (position === 0) ownBytes += length;
  }
  return { deltaBase: decodeRevisionId(lender), baseSha256: fields.bytes(LOAN.lenderSha256), runs };
}
