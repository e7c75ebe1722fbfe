import assert from "node:assert/strict";
import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from "node:http2";
import { test } from "node:test";
import type { DescMethod } from "@bufbuild/protobuf";
import { status as Code } from "@grpc/grpc-js";
import { RPC_TABLE } from "../../services/access/rpc-table.js";
import { SERVICES } from "../../services/api/grpc/services.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const METHODS = SERVICES.flatMap((service): readonly DescMethod[] => service.methods);
const EMPTY_MESSAGE = Buffer.alloc(5);
/** 30 days; 2^32 ms and a little; the most that gRPC can express; and how grpc-js may round 28 hours. */
const TIMEOUTS = ["2592000S", "4294968S", "99999999H", "100000000m"];

/** Opens a call without sending its request. `status` is undefined while it is open. */
function open(session: ClientHttp2Session, path: string, timeout: string) {
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc", "grpc-timeout": timeout };
  const stream = session.request(headers).resume();
  const call = { path, stream, status: undefined as string | undefined };
  const take = (said: IncomingHttpHeaders) => (call.status ??= Code[Number(said["grpc-status"])]);
  stream.on("response", take).on("trailers", take);
  return call;
}

test("no far deadline ends a call of any RPC", async (t) => {
  const cleanup = Cleanup.of(t);
  const { replica } = await startWorld(cleanup);
  const session = connect(`http://${replica.address}`);
  cleanup.defer(() => session.destroy());
  const paths = Object.keys(RPC_TABLE).map((rpc) => {
    const method = METHODS.find(({ name }) => name === rpc) ?? assert.fail(`${rpc} is no method`);
    return `/${method.parent.typeName}/${rpc}`;
  });
  paths.push("/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch");

  for (const timeout of TIMEOUTS) {
    const calls = paths.map((path) => open(session, path, timeout));
    // When this later call has met its deadline, each timer that was set too short has fired.
    const near = open(session, "/safefile.v1.FileOpsService/StatFile", "750m");
    assert.equal(await until(() => near.status), "DEADLINE_EXCEEDED");
    for (const call of calls) {
      // Every method can parse an empty message, and none can do harm with it.
      call.stream.end(EMPTY_MESSAGE);
      if (!call.path.includes("/Watch")) await until(call.path, () => call.status);
    }
    const ended = calls
      .filter(({ status }) => status === "DEADLINE_EXCEEDED" || status === "INTERNAL")
      .map(({ path }) => path);
    for (const { stream } of calls) stream.close();
    assert.deepEqual(ended, [], timeout);
  }
});
