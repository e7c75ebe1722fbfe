/** The largest requests of each kind, valid or not, leave the event loop to other callers. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import type { DescMethod, MessageInitShape } from "@bufbuild/protobuf";
import { CaptureService, FileOpsService, LockService, RecoveryService, TreeService } from "@safefile/client";
import { Header } from "tar";
import { paddingOf } from "../../services/model/pax.js";
import { paxRecord } from "../restore/tar/archives.js";
import { Cleanup } from "../support/cleanup.js";
import { ask } from "../support/raw.js";
import { many, startHeld } from "./held.js";

const cleanup = Cleanup.of({ after });
const { site, caller, sharing } = await startHeld(cleanup);
const files = FileOpsService.method;
const recovery = RecoveryService.method;
await caller.call(files.writeFile, { path: "file", data: Buffer.alloc(1024 * 1024) });

/** `outcome` is "OK", or the reason of the refusal. */
function sends<M extends DescMethod>(
  what: string,
  outcome: string,
  method: M,
  make: () => MessageInitShape<M["input"]>[],
) {
  test(
    `${method.name}: ${what}`,
    sharing(async () => {
      const { code, info, message } = await caller.raw.send(ask(method, ...make()), { deadlineMs: 300_000 });
      assert.equal(info?.reason ?? code, outcome, message);
    }),
  );
}

const deep = many(7, () => "a".repeat(255)).join("/");
mkdirSync(`${site.volume}/deep/${deep}`, { recursive: true });
for (let at = 0; at < 20; at++) mkdirSync(`${site.volume}/wide/customer-account-${at}`, { recursive: true });
const { getStatus } = CaptureService.method;
const stars = (at: number) => `{${many(250, () => "*ab")}}${at}`;
sends("100 long globs", "OK", getStatus, () => [{ path: "wide", exclude: many(100, stars) }]);
sends("100 globs of ranges", "OK", getStatus, () => [
  { path: "wide", exclude: many(100, () => "{1..999}".repeat(40)) },
]);
sends("a long glob, and the longest path", "OK", getStatus, () => [{ path: "deep", exclude: [`**/${stars(0)}`] }]);
sends("200 long globs", "OK", recovery.exportTree, () => [
  { path: "wide", include: [...many(99, stars), "**"], exclude: many(100, stars) },
]);

sends("a path of a million marks", "PATH_INVALID", files.statFile, () => [
  { path: `a${"\u0301\u0323".repeat(500_000)}` },
]);
const named = (count: number) => Object.fromEntries(many(count, (at) => [at.toString(36), new Uint8Array()]));
sends("199,000 attributes", "LIMIT_EXCEEDED", files.setAttributes, () => [{ path: "file", setXattrs: named(199_000) }]);
sends("19,000 attributes to remove", "OK", files.setAttributes, () => [
  { path: "file", removeXattrs: Object.keys(named(19_000)) },
]);
sends("199,000 edits", "ARGUMENT_INVALID", files.patchFile, () => [{ path: "file", edits: many(199_000, () => ({})) }]);
sends("1,000 edits", "OK", files.patchFile, () => [
  {
    path: "file",
    edits: many(1_000, (at) => ({ offset: BigInt(1_000 * at), length: 1n, data: Buffer.alloc(1_000, 1) })),
  },
]);
sends("199,000 writes", "ARGUMENT_INVALID", files.writeFiles, () => [{ writes: many(199_000, () => ({})) }]);
sends("20,000 refused writes", "OK", files.writeFiles, () => [
  { writes: many(20_000, (at) => ({ path: "/", options: { requestId: `${at}` } })), groupedAnswers: true },
]);
sends("199,000 operations", "ARGUMENT_INVALID", files.executeTransaction, () => [
  { operations: many(199_000, () => ({})) },
]);
const write = { case: "write", value: { data: Buffer.alloc(1_000) } } as const;
sends("1,000 writes of long paths", "OK", files.executeTransaction, () => [
  { operations: many(1_000, (at) => ({ path: `deep/${deep}/${at}`, action: write })) },
]);
sends("1,000 moves", "OK", files.executeTransaction, () => [
  {
    operations: many(1_000, (at) => ({
      path: `deep/${deep}/${at}`,
      action: { case: "move" as const, value: { targetPath: `deep/${deep}/moved${at}` } },
    })),
  },
]);
sends("a page of long paths", "OK", files.listFiles, () => [{ path: `deep/${deep}`, pageSize: 1_000 }]);
sends("a page of long paths", "OK", recovery.listRevisions, () => [{ path: "deep", tree: true, pageSize: 1_000 }]);
const { acquireLock } = LockService.method;
sends("199,000 targets", "ARGUMENT_INVALID", acquireLock, () => [{ targets: many(199_000, () => ({})) }]);
sends("1,000 targets", "OK", acquireLock, () => [{ targets: many(1_000, (at) => ({ path: `locked/${at}` })) }]);

sends("60,000 operations in one message", "OK", TreeService.method.changeTree, () => [
  { part: { case: "header" as const, value: { operationCount: 60_000n, options: { validateOnly: true } } } },
  {
    part: {
      case: "operations" as const,
      value: {
        operations: many(60_000, (at) => ({
          path: `new/${(at * 7_919) % 60_000}`,
          action: { case: "directory" as const, value: {} },
        })),
      },
    },
  },
]);

function entry(path: string, type: "File" | "ExtendedHeader", body = Buffer.alloc(0)): Buffer {
  const header = new Header({ path, type, size: body.length, mode: 0o644, mtime: new Date(0) });
  header.encode();
  return Buffer.concat([header.block as Buffer, body, Buffer.alloc(paddingOf(body.length))]);
}

function imports(what: string, outcome: string, make: () => Buffer[]): void {
  sends(what, outcome, recovery.importTree, () => {
    const data = gzipSync(Buffer.concat([...make(), Buffer.alloc(1_024)]));
    return [
      { part: { case: "header" as const, value: { path: "imported", dryRun: true } } },
      { part: { case: "chunk" as const, value: { data } } },
      {
        part: {
          case: "trailer" as const,
          value: { sizeBytes: BigInt(data.length), sha256: hash("sha256", data, "buffer") },
        },
      },
    ];
  });
}

const records = (all: Buffer[]) => entry("x", "ExtendedHeader", Buffer.concat(all));
imports("a megabyte of extended headers", "OK", () => [
  records(many(100_000, (at) => paxRecord(at.toString(36), ""))),
  entry("file", "File"),
]);
imports("a file of 250,000 holes", "OK", () => [
  records([paxRecord("GNU.sparse.size", "0"), paxRecord("GNU.sparse.map", many(500_000, () => 0).join())]),
  entry("file", "File"),
]);
imports("50,000 headers", "OK", () => [...Array(50_000).fill(records([])), entry("file", "File")]);
