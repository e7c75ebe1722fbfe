import { create } from "@bufbuild/protobuf";
import { crc32c } from "@node-rs/crc32";
import { type StateEntry, StateEntrySchema } from "#gen/file_ops_service_pb.js";
import { awaitMemory } from "../../access/call-memory.js";
import type { QuotaGrant } from "../../access/shares.js";
import { OverloadedError } from "../../errors/index.js";
import { retry } from "../../model/async/waiting.js";
import { ENTRIES_MAX, tooManyEntries } from "../../read/query/state/entries.js";
import type { State } from "../../read/query/state/states.js";
import { fromResumeToken, toResumeToken } from "../../read/watch/token.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, canonicalPath, checkVolume, refuse } from "../grpc/fields.js";
import { toFileInfo } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";

/** The most bytes of content in one entry. A message ends once it has this many. */
const PART_BYTES = 256 * 1024;
/** An upper estimate of an entry's size on the wire, without paths and content. */
const ENTRY_BYTES = 400;
/** A call that holds memory waits only briefly for more, because two such calls could wait for each other. */
const GROWTH_WAIT = { msMax: 5_000, pauseMs: 100 };

export const readFiles = ({ volumeName, states }: ApiDependencies): Handler<"readFiles"> =>
  async function* ({ volume, paths: named, tree, withoutContents, changedSince }, { caller, rights, signal, audit }) {
    checkVolume(volume, volumeName);
    const isTree = tree !== undefined;
    if (isTree && named.length > 0) refuse("paths", "must be empty when tree is set");
    if (!isTree && changedSince !== "") refuse("changed_since", "needs a tree");
    if (named.length > ENTRIES_MAX) throw tooManyEntries("paths");
    const paths = isTree
      ? [canonicalDirectory(tree, "tree")]
      : named.map((path, at) => canonicalPath(path, `paths[${at}]`));
    const since = changedSince === "" ? undefined : fromResumeToken(changedSince);
    if (changedSince !== "" && !since) refuse("changed_since", "must be the resume_token of an earlier read");

    let memory: QuotaGrant | undefined;
    const reserve = async (sizeBytes: number): Promise<void> => {
      if (memory)
        await retry(
          { ...GROWTH_WAIT, signal },
          (error) => error instanceof OverloadedError,
          async () => memory?.resize(sizeBytes),
        );
      else memory = await awaitMemory(rights.permit(caller), "states", sizeBytes, signal);
    };
    const admit = (released: readonly string[]): void => {
      if (released.length === 0) return;
      audit?.concerns([...paths, ...released]);
      rights.admitNeeds(
        released.map((path) => ({ action: "read", path, field: isTree ? "tree" : "paths", extent: "path" })),
        {},
      );
    };
    try {
      const request = { paths, isTree, withContents: !withoutContents, rights };
      yield* messagesOf(volumeName, await states.read(request, since, { signal, reserve, admit }));
    } finally {
      memory?.[Symbol.dispose]();
    }
  };

function* messagesOf(volumeName: string, state: State) {
  const entries: StateEntry[] = [];
  let sizeBytes = 0;
  for (const { path, info, bytes = new Uint8Array() } of state.entries) {
    const file = info && toFileInfo(volumeName, { ...info, xattrs: undefined });
    // As in StatFile, a deployed file has no revision number: that would belong to its path in the release.
    if (file && file.path !== path) Object.assign(file, { releasePath: file.path, path, revision: 0n });
    for (let at = 0; at === 0 || at < bytes.length; at += PART_BYTES) {
      const data = bytes.subarray(at, at + PART_BYTES);
      const head = at === 0 ? { path, ...(file && { file }) } : { continued: true };
      entries.push(create(StateEntrySchema, { ...head, data, crc32c: data.length > 0 ? crc32c(data) : 0 }));
      sizeBytes += ENTRY_BYTES + 3 * Buffer.byteLength(path) + (info?.link?.length ?? 0) + data.length;
      if (sizeBytes < PART_BYTES) continue;
      yield { entries: entries.splice(0) };
      sizeBytes = 0;
    }
  }
  yield { entries, trailer: { resumeToken: toResumeToken(state.position), delta: state.isDelta } };
}
