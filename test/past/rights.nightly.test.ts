import assert from "node:assert/strict";
import { test } from "node:test";
import type { DescMethod } from "@bufbuild/protobuf";
import type { Caller } from "../../services/access/caller.js";
import { CallerLimits } from "../../services/api/grpc/caller-limits.js";
import { until } from "../../services/model/async/waiting.js";
import { Cleanup } from "../support/cleanup.js";
import { file } from "../system/bad-case.js";
import { Guarded } from "../system/guarded.js";
import { history, now } from "./calls.js";
import { moment } from "./fixture.js";

const RULES = `
permit (principal, action, resource);
forbid (principal in Safefile::Group::"some", action, resource in Safefile::Path::"t/secret");
forbid (principal in Safefile::Group::"some", action, resource in Safefile::Path::"t/d/secret.txt");`;

test("the past shows a caller no path that it may not read, not in a count or a token either", async (t) => {
  const guarded = await Guarded.prepare(Cleanup.of(t), RULES, { all: [], some: ["some"] });
  const replica = await guarded.start();
  const all = guarded.as(replica, "all");
  const some = guarded.as(replica, "some");
  const paths = ["t/a", "t/d/secret.txt", "t/d/z", "t/secret/x", "t/z"];
  const write = { case: "write" as const, value: { data: Buffer.from("1") } };
  const { result } = await all.call(file.executeTransaction, {
    operations: paths.map((path) => ({ path, action: write })),
  });
  const point = { kind: { case: "operation" as const, value: result?.operationId ?? "" } };
  await moment();
  await all.call(file.writeFile, { path: "t/secret/x", data: Buffer.from("secret") });
  await all.call(file.moveFile, { path: "t/a", targetPath: "t/secret/a" });
  for (const path of ["t/d/secret.txt", "t/d/z"]) await all.call(file.deleteFile, { path });

  const seen: unknown[] = [];
  const pagesOf = async <Page extends { nextPageToken: string }>(ask: (pageToken: string) => Promise<Page>) => {
    const pages = [await ask("")];
    while (pages.at(-1)?.nextPageToken) pages.push(await ask(pages.at(-1)?.nextPageToken ?? ""));
    seen.push(
      pages,
      pages.map(({ nextPageToken }) => String(Buffer.from(nextPageToken, "base64url"))),
    );
    return pages;
  };
  const paged = { path: "t", pageSize: 1 };
  for (const [recursive, wanted] of [
    [true, ["t/a", "t/d", "t/d/z", "t/z"]],
    [false, ["t/a", "t/d", "t/z"]],
  ] as const) {
    const listed = await pagesOf((pageToken) => some.call(history.listPast, { ...paged, point, recursive, pageToken }));
    assert.deepEqual(
      listed.flatMap(({ files }) => files.map(({ path }) => path)),
      wanted,
    );
  }
  const deleted = await pagesOf((pageToken) =>
    some.call(history.listDeleted, { ...paged, recursive: true, pageToken }),
  );
  assert.deepEqual(
    deleted.map(({ entries }) => entries.map(({ path }) => path)),
    [["t/a"], ["t/d/z"]],
  );
  const logged = await pagesOf((pageToken) => some.call(history.listOperations, { ...paged, pageToken }));
  const counts = logged.map(({ operations: [first] }) => [first?.paths, first?.identity]);
  assert.deepEqual(
    counts,
    [1n, 1n, 3n].map((paths) => [paths, "token:all"]),
  );
  const { messages: differences } = await some.send(history.diffTree, {
    path: "t",
    base: point,
    target: now(),
    patch: true,
  });
  assert.deepEqual(
    differences.flatMap(({ entries }) => entries.map(({ path }) => path)),
    ["t/a", "t/d/z"],
  );
  const { messages: usage } = await some.send(history.getUsage, { depth: 9, all: true });
  const { liveFiles, revisions, storedBytes } = usage[0]?.usages[0] ?? {};
  assert.deepEqual([liveFiles, revisions, storedBytes, usage.at(-1)?.storeBytes], [1n, 5n, undefined, undefined]);
  seen.push(
    usage,
    differences.map(({ data }) => String(Buffer.from(data))),
  );
  assert.doesNotMatch(
    JSON.stringify(seen, (_, value) => (typeof value === "bigint" ? 0 : value)),
    /secret/,
  );
});

test("reads of the past count against a caller's bytes", async () => {
  const settings = { callerCallsPerSecondMax: 0, callerStreamsMax: 0 };
  const limitsOf = (callerBytesPerSecondMax: number) => {
    const limits = new CallerLimits({ ...settings, callerBytesPerSecondMax });
    return (identity: string, method: DescMethod) => limits.admit({ identity } as Caller, "", method, () => ({}));
  };
  const chunk = { data: Buffer.alloc(100_000) };
  for (const [rpc, message] of [
    [history.readPast, { part: { case: "chunk", value: chunk } }],
    [history.diffTree, chunk],
  ] as const) {
    const admit = limitsOf(1_000);
    const stop = new AbortController();
    const pacing = admit("a", rpc).pace?.(message, stop.signal);
    // It counts the bytes in slices, which may take a turn of the event loop, and the next one if that is used up.
    const refusal = await until({ attemptsMax: 1_000, pauseMs: 1 }, async () => {
      try {
        return void admit("a", rpc);
      } catch (error) {
        return error;
      }
    });
    assert.match(String(refusal), /bytes a second/);
    stop.abort();
    await pacing?.catch(() => undefined);
  }
});
