import { readFile } from "node:fs/promises";
import { STAGES } from "../services/model/receipt.js";
import { renderTrace } from "../services/monitoring/telemetry/tree.js";
import type { Cluster } from "./cluster.js";
import { overwrite } from "./damage.js";
import type { LocalTree } from "./local-tree.js";
import { many, type Story } from "./story.js";

/** The stage `recover` runs only after a failure. */
const STAGES_EXPECTED = STAGES.filter((stage) => stage !== "recover");
const SPANS_MS_MAX = 10_000;
/** Large enough for a visible time in the stage `backup`, and small enough for a single message. */
const SIZE_BYTES_MAX = 1024 * 1024;

/** Makes one change and draws its trace. */
export async function traceOne(story: Story, cluster: Cluster, tree: LocalTree, target: string): Promise<void> {
  const fitting = tree.files.filter(({ sizeBytes }) => sizeBytes <= SIZE_BYTES_MAX);
  const file = fitting.reduce((best, each) => (each.sizeBytes > best.sizeBytes ? each : best));
  const path = `${target}/${file.relative}`;
  story.say(`${path} is damaged once more, and then written through replica B.`);
  await overwrite(cluster.local(path), file.sizeBytes);
  const result = await cluster.client(cluster.b).write(path, await readFile(file.local), { mode: file.mode });

  const own = () => cluster.sink.spans().filter(({ traceId }) => traceId === result.traceId);
  // The span of the call itself ends last.
  await cluster.sink.waitFor((spans) => {
    return spans.some(({ traceId, name }) => traceId === result.traceId && name.endsWith("/WriteFile"));
  }, SPANS_MS_MAX);
  const spans = own();
  story.say(`\n${renderTrace(spans)}`);
  const names = new Set(spans.map(({ name }) => name));
  story.check(
    STAGES_EXPECTED.every((stage) => names.has(stage)),
    `the trace ${result.traceId} has a span for each stage: ${STAGES_EXPECTED.join(", ")}`,
  );
  story.figure(`one write traced from the call to Redis, in ${many(spans.length, "span")}`);
}
