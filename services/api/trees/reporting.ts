import type { MessageInitShape } from "@bufbuild/protobuf";
import type { ChangeTreeResponseSchema } from "#gen/tree_service_pb.js";
import type { LargeProgress } from "../../model/large-change.js";
import { toStage } from "../grpc/messages.js";

type Response = MessageInitShape<typeof ChangeTreeResponseSchema>;
export type TreeEvent = NonNullable<Response["event"]>;

/** The interval of progress messages, well below the clients' idle timeout. */
const PROGRESS_MS = 500;

/** Lets a handler send events and progress to its client. */
export interface Reporter {
  send(event: TreeEvent): void;
  /** The current progress, which is sent periodically. Undefined while the server waits for the client. */
  progress: LargeProgress | undefined;
}

/**
 * Runs `work`, and yields the events that it sends, followed by the event that it returns. If the client reads slowly,
 * progress messages are skipped, but no other events.
 */
export async function* reporting(work: (reporter: Reporter) => Promise<TreeEvent>): AsyncGenerator<Response> {
  const events: TreeEvent[] = [];
  let wake = (): void => undefined;
  let isOver = false;
  const send = (event: TreeEvent): void => {
    events.push(event);
    wake();
  };
  const reporter: Reporter = { send, progress: undefined };
  const timer = setInterval(() => {
    if (!reporter.progress || events.length > 0) return;
    const { stage, doneCount, pathCount } = reporter.progress;
    send({
      case: "progress",
      value: { stage: toStage(stage), doneCount: BigInt(doneCount), pathCount: BigInt(pathCount) },
    });
  }, PROGRESS_MS);
  const last = work(reporter).finally(() => {
    clearInterval(timer);
    isOver = true;
    wake();
  });
  last.catch(() => undefined); // the `await` below reports it, unless the caller has gone
  while (!isOver || events.length > 0) {
    const event = events.shift();
    if (event) yield { event };
    else await new Promise<void>((resolve) => (wake = resolve));
  }
  yield { event: await last };
}
