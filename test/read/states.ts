import assert from "node:assert/strict";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { crc32c } from "@node-rs/crc32";
import { type FileInfo, FileType } from "#gen/common_pb.js";
import { FileOpsService, type ReadFilesRequestSchema, type ReadFilesResponse } from "#gen/file_ops_service_pb.js";
import { ask, type RawClient } from "../support/raw.js";

/** Calls ReadFiles. `texts` has "/" for a directory, and null for a missing path. */
export async function readState(raw: RawClient, request: MessageInitShape<typeof ReadFilesRequestSchema>) {
  const answer = await raw.send(ask(FileOpsService.method.readFiles, request));
  if (answer.code !== "OK") throw Object.assign(new Error(answer.message), { code: answer.code, ...answer.info });
  const messages = answer.messages as ReadFilesResponse[];
  const texts: Record<string, string | null> = {};
  const files: Record<string, FileInfo | undefined> = {};
  let last = "";
  for (const { path, file, data, continued, crc32c: sum } of messages.flatMap(({ entries }) => entries)) {
    assert.equal(sum, data.length > 0 ? crc32c(data) : 0);
    const text = file?.type === FileType.DIRECTORY ? "/" : Buffer.from(data).toString();
    if (continued) texts[last] += text;
    else [last, texts[path], files[path]] = [path, file ? text : null, file];
  }
  const { resumeToken, delta } = messages.at(-1)?.trailer ?? assert.fail("the trailer is missing");
  return { texts, files, resumeToken, delta };
}
