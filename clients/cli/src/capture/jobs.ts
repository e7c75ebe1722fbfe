import type { Capture } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { captureDocument, captureLine, resultLines } from "./shown.js";

export async function showCapture(context: CommandContext, captureId: string): Promise<void> {
  await show(context, await context.client.captures.get(captureId, { signal: context.signal }));
}

/** Returns when the job has ended. */
export async function cancelCapture(context: CommandContext, captureId: string): Promise<void> {
  const { client, signal } = context;
  let capture = await client.captures.cancel(captureId, { signal });
  for await (const each of client.captures.watch(captureId, { signal })) capture = each;
  await show(context, capture);
}

function show({ output }: CommandContext, capture: Capture): Promise<void> {
  const cause = capture.error ? [capture.error.message] : [];
  return output.result(captureDocument(capture), captureLine(capture), ...resultLines(capture), ...cause);
}
