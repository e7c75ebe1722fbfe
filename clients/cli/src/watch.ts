import { RevisionKind } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import type { CommandContext } from "./command-context.js";
import { literalPath } from "./known-path.js";
import { arrowText, nameOf, revisionDocument, timeText } from "./shown.js";

export interface WatchFlags {
  readonly recursive?: boolean;
  readonly followReleases?: boolean;
  readonly resumeToken?: string;
}

/** `watch [PATH]` */
export async function watch(context: CommandContext, typed: string, flags: WatchFlags): Promise<void> {
  const { client, output, signal } = context;
  const path = await literalPath(context, typed);
  output.onlyPrints();
  const { recursive = false, followReleases = false, resumeToken = "" } = flags;
  try {
    let isFirst = true;
    const onInterrupted = ({ message }: Error) => output.note(`the watch is interrupted and will go on: ${message}`);
    for await (const { event, resumeToken: seen } of client.watch(path, {
      recursive,
      followReleases,
      resumeToken,
      signal,
      onInterrupted,
    })) {
      if (isFirst) output.note(`watching ${path || "."}; Ctrl-C ends it`);
      isFirst = false;
      if (event.case === "change" && event.value.revision) {
        const { revision } = event.value;
        const size = revision.sha256.length > 0 ? ` ${sizeText(Number(revision.sizeBytes))}` : arrowText(revision);
        const number = revision.revision ? `r${revision.revision}` : "-";
        const line = `${timeText(revision.createTime) ?? ""}  ${nameOf(RevisionKind, revision.kind).padEnd(10)} ${number} ${revision.path}${size}${revision.outside ? " by another program" : ""}`;
        await output.item({ event: "change", resumeToken: seen, ...revisionDocument(revision) }, line);
      } else if (event.case === "gap") {
        output.note("changes may have been missed here; list again");
        await output.item({ event: "gap", resumeToken: seen });
      } else if (event.case === "heartbeat") await output.item({ event: "heartbeat", resumeToken: seen });
    }
  } catch (error) {
    // Ctrl-C is the way to end a watch, so it is no failure.
    if (!signal.aborted) throw error;
  }
}
