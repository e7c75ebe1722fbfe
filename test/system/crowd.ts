import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import http2 from "node:http2";
import { type DescMethod, fromBinary, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";
import { LockService } from "#gen/lock_service_pb.js";
import type { Cleanup } from "../support/cleanup.js";
import { ask } from "../support/raw.js";
import type { Replica } from "../support/replica.js";

export const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

/** Many tasks that share one connection. It is bare HTTP/2, which repeats no call and never connects again. */
export class Crowd {
  private readonly session: http2.ClientHttp2Session;

  constructor(
    cleanup: Cleanup,
    private readonly replica: Replica,
  ) {
    this.session = http2.connect(`http://${replica.address}`, { maxSessionMemory: 100_000 });
    this.session.on("error", () => undefined); // Its streams fail, too.
    cleanup.defer(() => this.session.destroy());
  }

  /** The most memory that the replica has had. */
  get peakMib(): number {
    return Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${this.replica.pid}/status`, "utf8"))?.[1]) >> 10;
  }

  open<M extends DescMethod>(method: M, ...requests: MessageInitShape<M["input"]>[]): http2.ClientHttp2Stream {
    const path = `/${method.parent.typeName}/${method.name}`;
    const stream = this.session.request({ ":method": "POST", ":path": path, "content-type": "application/grpc" });
    const pieces = ask(method, ...requests).frames.flatMap((frame) => {
      const head = Buffer.alloc(5);
      head.writeUInt32BE(frame.length, 1);
      return [head, frame];
    });
    return stream.on("error", () => undefined).end(Buffer.concat(pieces));
  }

  /** Returns the first answer, once the call has succeeded. */
  async call<M extends DescMethod>(method: M, ...requests: MessageInitShape<M["input"]>[]) {
    const stream = this.open(method, ...requests);
    const status: Record<string, string> = {};
    for (const event of ["response", "trailers"]) stream.on(event, (headers) => Object.assign(status, headers));
    const bytes = Buffer.concat(await stream.toArray());
    assert.equal(status["grpc-status"], "0", decodeURI(status["grpc-message"] ?? "no status"));
    return fromBinary(method.output, bytes.subarray(5, 5 + bytes.readUInt32BE(1))) as MessageShape<M["output"]>;
  }

  async lock(path: string, session = ""): Promise<{ lockId: string }> {
    const long = { seconds: 600n };
    const request = { targets: [{ path }], session, lockWait: long, ttl: long };
    return { lockId: (await this.call(LockService.method.acquireLock, request)).lock!.lockId };
  }

  async release(lock: { lockId: string }): Promise<void> {
    assert((await this.call(LockService.method.releaseLock, lock)).released);
  }
}
