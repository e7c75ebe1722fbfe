interface Call {
  readonly destroyed: boolean;
  once(event: "close", listener: () => void): unknown;
}

/** Messages that all uploads together decode before their handlers ask. By default each stream may have 16. */
const MESSAGES_MAX = 8;

/** Node has no setter for this, and grpc-js no option. */
interface Buffered {
  readonly _readableState: { highWaterMark: number };
}

const streams = new Set<Call>();

/** One upload's share of the read-ahead. Without a share, its bytes wait in the flow-control window. */
export class ReadAhead {
  constructor(private readonly call: Call) {
    if (call.destroyed) return;
    streams.add(call);
    // grpc-js destroys the stream at the end of every call, also when its handler has stopped reading.
    call.once("close", () => streams.delete(call));
  }

  adjust(): void {
    (this.call as unknown as Buffered)._readableState.highWaterMark = Math.floor(
      MESSAGES_MAX / Math.max(1, streams.size),
    );
  }
}
