import { ADMIN_RPCS } from "./rpcs/admin.js";
import { CAPTURE_RPCS } from "./rpcs/capture.js";
import { FILE_OPS_RPCS } from "./rpcs/file-ops.js";
import { HISTORY_RPCS } from "./rpcs/history.js";
import { LOCK_RPCS } from "./rpcs/locks.js";
import { RECOVERY_RPCS } from "./rpcs/recovery.js";
import type { RpcRow } from "./rpcs/row.js";
import { SNAPSHOT_RPCS } from "./rpcs/snapshots.js";
import { TREE_RPCS } from "./rpcs/trees.js";

export type { Need, RpcRow } from "./rpcs/row.js";

/** One row for each RPC. No other code decides by an RPC's name. Without a row, api/grpc/rights.ts does not compile. */
export const RPC_TABLE = {
  ...FILE_OPS_RPCS,
  ...TREE_RPCS,
  ...RECOVERY_RPCS,
  ...CAPTURE_RPCS,
  ...SNAPSHOT_RPCS,
  ...HISTORY_RPCS,
  ...LOCK_RPCS,
  ...ADMIN_RPCS,
};

export type RpcName = keyof typeof RPC_TABLE;

const ROWS = new Map(Object.entries<RpcRow>(RPC_TABLE));

export function rowNamed(rpc: string): RpcRow<object> {
  const row = ROWS.get(rpc);
  if (!row) throw new Error(`${rpc} has no row in the table of RPCs`);
  return row as RpcRow<object>;
}

export const rpcsWhere = (holds: (row: RpcRow) => boolean): RpcName[] =>
  [...ROWS].flatMap(([rpc, row]) => (holds(row) ? (rpc as RpcName) : []));
