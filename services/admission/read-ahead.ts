interface Call {
  readonly destroyed: boolean;
  once(event: "close", listener: () => void): unknown;
}

/**
 * The read-ahead budget of all uploads together: how many messages are decoded before the handlers ask for them. Node's
 * default would be 16 for each stream.
 */
const MESSAGES_MAX = 8;

/** The private state of a Node stream. Neither Node nor grpc-js has a public way to change `highWaterMark`. */
interface Buffered {
  readonly _readableState: { highWaterMark: number };
}

const streams = new Set<Call>();

/**
 * Gives one upload an equal share of the read-ahead budget. With many uploads the share is 0, and the bytes wait
 * undecoded in the HTTP/2 flow-control window.
 */
export class ReadAhead {
  constructor(private readonly call: Call) {
    if (call.destroyed) return;
    streams.add(call);
    // "close" always fires: grpc-js destroys the stream at the end of every call, even if the handler stopped reading.
    call.once("close", () => streams.delete(call));
  }

  adjust(): void {
    (this.call as unknown as Buffered)._readableState.highWaterMark = Math.floor(
      MESSAGES_MAX / Math.max(1, streams.size),
    );
  }
}
