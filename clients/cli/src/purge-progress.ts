import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { AdminService, PurgeStage } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import { Progress } from "./progress.js";

/** A purge that ends sooner shows no bar. */
const POLL_MS = 500;

const DOING: Readonly<Record<number, string>> = {
  [PurgeStage.WAITING]: "waiting for the latest changes to be packed",
  [PurgeStage.SELECTING]: "selecting",
  [PurgeStage.REMOVING]: "removing",
  [PurgeStage.SEARCHING]: "searching for copies",
  [PurgeStage.FINISHING]: "finishing",
};

/** Runs `purge`, and shows the progress that the service reports for the id that it gets. */
export async function withPurgeProgress<T>(context: CommandContext, purge: (progressId: string) => Promise<T>) {
  const id = randomUUID();
  const over = new AbortController();
  const showing = Progress.isShown(context.output, context.progress) && show(context, id, over.signal);
  try {
    return await purge(id);
  } finally {
    over.abort();
    await showing;
  }
}

async function show(context: CommandContext, purgeProgressId: string, signal: AbortSignal): Promise<void> {
  const { client, output } = context;
  let bar: Progress | undefined;
  const poll = async (): Promise<void> => {
    await sleep(POLL_MS, undefined, { signal });
    const { purgeProgress } = await client.call(AdminService.method.getReport, { purgeProgressId }, { signal });
    // Behind a proxy, another replica may have answered.
    if (!purgeProgress) return;
    const { stage, revisionsDone, revisionsTotal } = purgeProgress;
    const [filesDone, filesTotal] = [Number(revisionsDone), Number(revisionsTotal)];
    const found = stage === PurgeStage.SELECTING ? `, ${filesDone} found` : "";
    bar ??= new Progress(output, "purge", context.progress, "revisions");
    await bar.update({ filesDone, filesTotal, doing: (DOING[stage] ?? "working") + found });
  };
  // A failed question must not disturb the purge, whose own call reports any trouble with the service.
  while (!signal.aborted) await poll().catch(() => undefined);
  bar?.stop();
}
