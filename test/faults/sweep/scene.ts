import { existsSync, lstatSync, mkdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { DescMethod, Message, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { RpcName } from "../../../services/access/rpc-table.js";
import { SERVICE_BY_KEY } from "../../../services/api/grpc/descriptors.js";
import { listXattrsSync } from "../../../services/volume/native.js";
import { onDisk, spelledNamesSync } from "../../../services/volume/on-disk.js";
import { type Answer, ask, type RawClient } from "../../support/raw.js";

type Services = (typeof SERVICE_BY_KEY)[keyof typeof SERVICE_BY_KEY]["method"];
type Named<Each, Name extends string> = Each extends Record<Name, infer M extends DescMethod> ? M : never;
type Method<Rpc extends RpcName> = Named<Services, Uncapitalize<Rpc>>;
export type Request<Rpc extends RpcName> = MessageInitShape<Method<Rpc>["input"]>;
export type Response<Rpc extends RpcName> = MessageShape<Method<Rpc>["output"]>;

const METHODS = new Map(
  Object.values(SERVICE_BY_KEY).flatMap(({ methods }) => methods.map((method) => [method.name, method] as const)),
);
/** It only ends what hangs. */
const DEADLINE_MS = 90_000;

export class CallFailed extends Error {
  constructor(
    readonly rpc: RpcName,
    readonly answer: Answer,
  ) {
    super(`${rpc}: ${answer.code}, ${answer.info?.reason}: ${answer.message}`);
  }
}

/** A new directory of the volume, in which a scenario runs. No call is retried. */
export class Scene {
  /** The path of the file that most scenarios are about, and that of a second one. */
  readonly file: string;
  readonly other: string;

  constructor(
    private readonly raw: RawClient,
    private readonly volume: string,
    readonly tree: string,
  ) {
    this.file = `${tree}/f`;
    this.other = `${tree}/g`;
    mkdirSync(this.onDisk(tree));
  }

  onDisk(at: string): string {
    return path.join(this.volume, at);
  }

  /** All entries below `directory`, without their times. */
  files(directory = this.onDisk(this.tree)): object[] {
    return (existsSync(directory) ? spelledNamesSync(directory).sort() : []).map((name) => {
      const at = `${directory}/${name}`;
      const stat = lstatSync(onDisk(at));
      const content = stat.isDirectory()
        ? this.files(at)
        : String(stat.isFile() ? readFileSync(onDisk(at)) : readlinkSync(at));
      return { name, mode: stat.mode.toString(8), xattrs: listXattrsSync(at), content };
    });
  }

  async stream<Rpc extends RpcName>(
    rpc: Rpc,
    requests: readonly Request<Rpc>[],
    isLast?: (message: Response<Rpc>) => boolean,
  ): Promise<Response<Rpc>[]> {
    const options = { deadlineMs: DEADLINE_MS, isLast: isLast as ((message: Message) => boolean) | undefined };
    const answer = await this.raw.send(ask(METHODS.get(rpc)!, ...(requests as never[])), options);
    if (answer.code !== "OK") throw new CallFailed(rpc, answer);
    return answer.messages as Response<Rpc>[];
  }

  /** Returns the last message of the answer. */
  async call<Rpc extends RpcName>(rpc: Rpc, request: Request<Rpc>): Promise<Response<Rpc>> {
    return (await this.stream(rpc, [request])).at(-1)!;
  }

  /** Returns the id of the operation. */
  async write(at: string, text: string): Promise<string> {
    return (await this.call("WriteFile", { path: at, data: Buffer.from(text) })).result!.operationId;
  }

  /** Writes as another program would. */
  writeOutside(at: string, text: string): void {
    writeFileSync(this.onDisk(at), text, { mode: 0o640 });
  }
}
