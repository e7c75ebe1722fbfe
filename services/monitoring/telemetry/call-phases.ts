import { type Attributes, type Context, type HrTime, type Span, trace } from "@opentelemetry/api";
import type { Arrival } from "../../admission/arrivals.js";
import { spanBudget } from "./span-budget.js";
import { Timeline } from "./timeline.js";

const tracer = trace.getTracer("safefile");

/**
 * The spans for the time that a traced call spends outside the stages of its work:
 *
 *     call.receive ─▶ call.admit ─▶ call.handle ─▶ the stages and call.finish, if it has stages ─▶ call.send
 *
 * A stream of requests is admitted first, and then received. No phase becomes the active span, so stages, waits and
 * Redis commands stay directly below the call.
 */
export class CallPhases {
  private readonly timeline: Timeline;
  private receiving: Span | undefined;
  private sending: Span | undefined;
  private hasEnded = false;
  private readonly sent = { messages: 0, callerMs: 0 };
  private readonly received = { messages: 0, callerMs: 0 };

  constructor(
    private readonly call: Context,
    startTime: HrTime,
  ) {
    this.timeline = new Timeline(call, startTime);
  }

  /** Begins the admission. `arrival` is set if the call's only request has been received by now. */
  admit(arrival: Arrival | undefined): void {
    const { timeline } = this;
    const attributes = { "safefile.wait.for": "the large requests of its connection" };
    if (arrival?.admittedMs) this.start("wait", true, attributes).end(timeline.end(arrival.admittedMs));
    if (arrival) this.start("call.receive", true).end(timeline.end());
    timeline.enter("call.admit");
  }

  /** Ends the admission, because the handler starts. */
  serve(): void {
    this.timeline.enter("call.handle");
  }

  /** Notes a wait for the next message of a stream of requests. */
  receive(next: Promise<IteratorResult<unknown>>): void {
    if (this.hasEnded) return;
    this.receiving ??= this.start("call.receive", true);
    const sinceMs = performance.now();
    const arrived = (isLast: boolean | undefined): void => {
      this.received.callerMs += performance.now() - sinceMs;
      if (isLast) this.endReceiving();
      else this.received.messages += 1;
    };
    next.then(
      ({ done }) => arrived(done),
      () => arrived(true),
    );
  }

  /** Notes that a message of the answer is about to be sent. */
  send(): void {
    if (this.hasEnded) return;
    if (!this.sending) this.noteFinish();
    this.sending ??= this.start("call.send", false);
    this.sent.messages += 1;
  }

  /** Notes a delay that the caller has caused, by taking messages slowly or by exceeding its rate. */
  delayedByCaller(ms: number): void {
    if (this.sending) this.sent.callerMs += ms;
  }

  /** Returns the end time for the span of the call. */
  end(): HrTime {
    const { timeline, sending } = this;
    this.hasEnded = true;
    this.noteFinish();
    // A span that is still open lasts to the end. Otherwise the phase does.
    const endTime = timeline.catchUp();
    this.endReceiving(endTime);
    sending?.setAttributes(attributesOf(this.sent)).end(endTime);
    return endTime;
  }

  /** Only the answer shows that a stage was the last one, so the time since then is named afterwards. */
  private noteFinish(): void {
    if (this.timeline.hasStages) this.timeline.phase = "call.finish";
  }

  private endReceiving(endTime?: HrTime): void {
    this.receiving?.setAttributes(attributesOf(this.received)).end(endTime ?? this.timeline.end());
    this.receiving = undefined;
  }

  private start(name: string, follows: boolean, attributes: Attributes = {}): Span {
    spanBudget.charge();
    return tracer.startSpan(name, { startTime: this.timeline.begin(follows), attributes }, this.call);
  }
}

const attributesOf = ({ messages, callerMs }: { messages: number; callerMs: number }): Attributes => ({
  "safefile.messages": messages,
  "safefile.wait.caller_ms": Math.round(callerMs),
});
