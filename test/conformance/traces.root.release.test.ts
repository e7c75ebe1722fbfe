/** Each client works under its language's instrumentation of gRPC. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { type Span, startOtlpSink } from "../support/otlp.js";
import { startWorld } from "../support/world.js";
import { Driver } from "./driver.js";
import { ALL_REQUIRED, languages } from "./languages.js";

const TRACE_ID = "0af7651916cd43dd8448eb211c80319c";
const CALLER = "b7ad6b7169203331";
/** The first build downloads and compiles everything that it needs. */
const BUILD_MS_MAX = 25 * 60_000;

for (const { name, missing, cwd, build, driver: command } of languages()) {
  // The instrumentation does not support that version of Node.
  if (name === "typescript-lowest") continue;
  const options = { skip: !ALL_REQUIRED && missing, timeout: BUILD_MS_MAX };
  test(`${name}: one trace leads from the caller through the client's span to the commit`, options, async (t) => {
    if (build) execFileSync(build[0]!, build.slice(1), { cwd });
    const cleanup = Cleanup.of(t);
    const sink = await startOtlpSink({ cleanup });
    const { replica } = await startWorld(cleanup, sink.env);
    const driver = new Driver(command, cwd, cleanup, { SAFEFILE_DRIVER_OTLP: sink.url });
    const tell = async (verb: string, args: object) =>
      assert.equal((await driver.tell({ verb, client: "main", args })).error, undefined, verb);
    const file = { path: "traced", traceparent: `00-${TRACE_ID}-${CALLER}-01` };
    await tell("open", { addresses: [replica.address] });
    await tell("watch", { path: file.path, handle: "watch" });
    await tell("write", { ...file, content: { text: "traced" } });
    await tell("upload", { ...file, content: { fill: { size: 2_000_000, seed: 1 } }, source: "stream" });
    await tell("read", file);
    // An instrumentation wraps streams, and the client must still be able to cancel them.
    await tell("download", { path: file.path, stopAfterBytes: 1 });
    await tell("watchNext", { handle: "watch", changes: 1 });
    await tell("watchStop", { handle: "watch" });
    assert.equal(await driver.end(), 0, driver.said);
    await replica.stop();

    const spans = sink.spans().filter(({ traceId }) => traceId === TRACE_ID);
    const isServer = ({ resource }: Span) => resource["service.name"] === "safefile";
    const above = ({ parentSpanId }: Span): Span[] =>
      spans.filter(({ spanId }) => spanId === parentSpanId).flatMap((parent) => [parent, ...above(parent)]);
    for (const method of ["WriteFile", "UploadFile", "ReadFile"]) {
      const call = spans.find((span) => isServer(span) && span.name.endsWith(`/${method}`));
      assert.ok(call, `${method} is in the caller's trace`);
      assert.equal(above(call).at(-1)?.parentSpanId, CALLER, `a client span joins ${method} to the caller`);
      const commit = spans.find((span) => span.name === "commit" && span.parentSpanId === call.spanId);
      assert.equal(commit?.attributes["safefile.outcome"], method === "ReadFile" ? undefined : "COMMITTED");
    }
  });
}
