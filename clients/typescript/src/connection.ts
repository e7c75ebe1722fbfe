import * as grpc from "@grpc/grpc-js";

/** The interface common to all four call types of grpc-js. */
export type AnyCall = grpc.ClientUnaryCall;
export type Subchannel = ReturnType<grpc.experimental.SubchannelInterface["getRealSubchannel"]>;

export const HEALTH_CHECK = "/grpc.health.v1.Health/Check";
/** The gRPC frame of an empty message. */
const EMPTY_MESSAGE = Buffer.alloc(5);

/** A connection to a replica, with its open calls. It stays open for health checks until it is released. */
export class Connection {
  readonly calls = new Set<AnyCall>();
  readonly address: string;

  constructor(readonly subchannel: Subchannel) {
    this.address = subchannel.getAddress();
    subchannel.ref();
  }

  /**
   * Sends a health check on this very connection. Returns the function that ends it. After a GOAWAY the connection
   * takes no new call, while the replica finishes the old ones. `onRefused` tells that.
   */
  check(host: string, onAnswer: () => void, onRefused: () => void): () => void {
    let isEnded = false;
    const answer = (): void => void (isEnded || onAnswer());
    const ignore = (): void => undefined;
    const listener = { onReceiveMetadata: ignore, onReceiveMessage: () => call?.startRead(), onReceiveStatus: answer };
    let call: ReturnType<Subchannel["createCall"]> | undefined;
    try {
      call = this.subchannel.createCall(new grpc.Metadata(), host, HEALTH_CHECK, listener);
      call.sendMessageWithContext({}, EMPTY_MESSAGE);
      call.halfClose();
      call.startRead();
    } catch {
      queueMicrotask(() => isEnded || onRefused());
    }
    return () => {
      isEnded = true;
      call?.cancelWithStatus(grpc.status.CANCELLED, "The health check has ended.");
    };
  }

  /** Gives later health checks a connection to this replica, after a GOAWAY. */
  reopen(): void {
    this.subchannel.startConnecting();
  }

  release(): void {
    this.subchannel.unref();
  }
}
