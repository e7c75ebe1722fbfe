/** The same few actions through the command, the library, bare stubs and MCP. None of them has a rule of its own. */
import assert from "node:assert/strict";
import type { DescMethod, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { timestampDate } from "@bufbuild/protobuf/wkt";
import {
  CaptureService,
  FileOpsService,
  HistoryService,
  isReason,
  RecoveryService,
  type SafefileClient,
  SnapshotService,
  type StartRestoreRequestSchema,
} from "@safefile/client";
import { ask, type RawClient } from "../support/raw.js";
import type { agentAt } from "./agent.js";
import { runHere } from "./in-process.js";

/** Each job resolves to whether it has done all. */
export interface Interface {
  read(path: string): Promise<string>;
  /** Returns the full name. */
  snapshot(path: string, name: string): Promise<string>;
  suspects(path: string): Promise<string[]>;
  restore(path: string, snapshot: string): Promise<boolean>;
  restoreDeleted(path: string): Promise<boolean>;
  /** `path` is one of those that the operation has changed. */
  undo(operationId: string, path: string): Promise<boolean>;
  /** MCP has no tool for it. */
  isSafe?(path: string): Promise<boolean>;
}

const suspectNames = (all: readonly { name: string; suspect?: boolean }[]) =>
  all.flatMap(({ name, suspect }) => (suspect ? name : []));

export function command(address: string): Interface {
  const run = async (line: string) => {
    const ended = await runHere(line.split(" "), { SAFEFILE_ADDRESS: address });
    assert(ended.code === 0 || ended.code === 7, `${line}: ${ended.stderr}`);
    return ended;
  };
  const documents = async (line: string) =>
    (await run(`--json ${line}`)).stdout
      .trim()
      .split("\n")
      .map((each) => JSON.parse(each));
  const job = async (line: string) => (await run(line)).code === 0;
  return {
    read: async (path) => (await run(`cat ${path}`)).stdout,
    snapshot: (path, name) => run(`snapshot create ${path} ${name}`).then(() => name),
    suspects: async (path) => suspectNames(await documents(`snapshot list ${path}`)),
    restore: (path, snapshot) => job(`restore ${path} --snapshot ${snapshot}`),
    restoreDeleted: (path) => job(`restore ${path}`),
    undo: (operationId) => job(`undo --operation ${operationId}`),
    isSafe: async (path) => (await documents(`status ${path}`)).at(-1).safe,
  };
}

export function library(client: SafefileClient): Interface {
  const job = (running: Promise<unknown>) =>
    running.then(
      () => true,
      (error: unknown) => (isReason(error, "JOB_INCOMPLETE") ? false : Promise.reject(error)),
    );
  return {
    read: async (path) => Buffer.from((await client.read(path)).bytes).toString(),
    snapshot: (path, name) => client.snapshots.create(path, name).then(() => name),
    suspects: async (path) => suspectNames(await client.snapshots.list(path)),
    restore: (path, snapshot) => job(client.runRestore(path, { tree: true, asOf: { snapshot } })),
    async restoreDeleted(path) {
      const { restoreTime } = await client.history.deletion(path);
      return await job(client.runRestore(path, { tree: true, asOf: timestampDate(restoreTime!) }));
    },
    undo: (operationId) => job(client.runUndo("", { operationId })),
    async isSafe(path) {
      for await (const { event } of client.captures.status(path)) if (event.case === "summary") return event.value.safe;
      assert.fail("no summary");
    },
  };
}

export function stubs(raw: RawClient): Interface {
  const stream = async <M extends DescMethod>(method: M, request: MessageInitShape<M["input"]>) => {
    const { code, message, messages } = await raw.send(ask(method, request));
    assert.equal(code, "OK", message);
    return messages as MessageShape<M["output"]>[];
  };
  const last = async <M extends DescMethod>(method: M, request: MessageInitShape<M["input"]>) =>
    (await stream(method, request)).at(-1)!;
  const job = async (path: string, point: MessageInitShape<typeof StartRestoreRequestSchema>["point"]) => {
    const { restoreId } = await last(RecoveryService.method.startRestore, { path, tree: true, point });
    const { event } = await last(RecoveryService.method.watchRestore, { restoreId });
    return event.case === "progress" && event.value.complete;
  };
  return {
    async read(path) {
      const messages = await stream(FileOpsService.method.readFile, { path });
      return Buffer.concat(messages.flatMap(({ part }) => (part.case === "chunk" ? [part.value.data] : []))).toString();
    },
    snapshot: (path, name) => last(SnapshotService.method.createSnapshot, { path, name }).then(() => name),
    suspects: async (path) => suspectNames((await last(SnapshotService.method.listSnapshots, { path })).snapshots),
    restore: (path, value) => job(path, { case: "asOfSnapshot", value }),
    async restoreDeleted(path) {
      const { summary } = await last(HistoryService.method.listDeleted, { path, summarize: true });
      return await job(path, { case: "asOfTime", value: summary!.restoreTime! });
    },
    undo: (operationId) => job("", { case: "undo", value: { operationId } }),
    async isSafe(path) {
      const { event } = await last(CaptureService.method.getStatus, { path });
      return event.case === "summary" && event.value.safe;
    },
  };
}

export function mcp({ call }: Awaited<ReturnType<typeof agentAt>>): Interface {
  const alsoChangesOf = ["another program", "another caller"];
  return {
    read: async (path) => (await call("read", { path })).text,
    snapshot: async (path, name) => (await call("snapshot", { path, name })).snapshot,
    async suspects(path) {
      const all: { snapshot: string; suspect?: boolean }[] = (await call("snapshots", { path })).snapshots;
      return suspectNames(all.map((each) => ({ ...each, name: each.snapshot })));
    },
    restore: async (path, snapshot) => (await call("restore", { path, snapshot, alsoChangesOf })).complete,
    restoreDeleted: async (path) => (await call("undo", { path })).complete,
    undo: async (_, path) => (await call("undo", { path, whole: true, partly: true })).complete,
  };
}
