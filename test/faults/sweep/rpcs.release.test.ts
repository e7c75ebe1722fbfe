import assert from "node:assert/strict";
import type { RpcName } from "../../../services/access/rpc-table.js";
import { RPCS, testSweep } from "./sweep.js";

/** Names of RPCs, separated by commas. */
const wanted = (process.env.SAFEFILE_TEST_RPCS?.split(",") ?? RPCS) as RpcName[];
for (const rpc of wanted) assert(RPCS.includes(rpc), `SAFEFILE_TEST_RPCS: ${rpc} is no RPC`);

/** The first and the last call that fail, as `200-250`. */
const [first = 0, last = Number.POSITIVE_INFINITY] = process.env.SAFEFILE_TEST_CALLS?.split("-").map(Number) ?? [];

testSweep(wanted, (all) => all.filter(({ at }) => first <= at && at <= last));
