/** The protocol's calls behind one gRPC call to another process: about the most that a service in Node can reach. */
import * as grpc from "@grpc/grpc-js";
import type { Cleanup } from "../../test/support/cleanup.js";
import { rawMethod, serve, startServer } from "../contenders/serving.js";
import { bareProtocol } from "./bare-protocol.js";

/** The request is the name of the file, a line break, and the content. */
const WRITE = rawMethod("/bench.BareService/Write", false, false);

export async function bareService(cleanup: Cleanup, root: string) {
  const port = await startServer(cleanup, import.meta.url, root);
  const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure());
  cleanup.defer(() => client.close());
  return (file: string, bytes: Uint8Array): Promise<void> =>
    new Promise((resolve, reject) => {
      const request = Buffer.concat([Buffer.from(`${file}\n`), bytes]);
      client.makeUnaryRequest(WRITE.path, WRITE.requestSerialize, WRITE.responseDeserialize, request, (error) =>
        error ? reject(error) : resolve(),
      );
    });
}

if (process.argv[2] === "serve") {
  // As in a replica.
  process.env.UV_THREADPOOL_SIZE ??= "32";
  const overwrite = bareProtocol(process.argv[3] as string);
  const write = ({ request }: grpc.ServerUnaryCall<Buffer, Buffer>, reply: grpc.sendUnaryData<Buffer>): void => {
    const end = request.indexOf("\n");
    overwrite(request.toString("utf8", 0, end), request.subarray(end + 1)).then(
      () => reply(null, Buffer.alloc(0)),
      reply,
    );
  };
  await serve({ write: WRITE }, { write });
}
