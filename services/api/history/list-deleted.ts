import { randomBytes } from "node:crypto";
import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { FileType } from "#gen/common_pb.js";
import { type DeletedEntry, DeletedEntrySchema } from "#gen/history_service_pb.js";
import type { RevisionInfo } from "../../model/file-info.js";
import { type FilePath, problemOfPath } from "../../model/paths/path.js";
import { type DeletedPath, DeletedPaths } from "../../past/deleted.js";
import { readerWalk } from "../../past/reader-walk.js";
import { summaryOf } from "../../restore/deletion-summary.js";
import type { EntryType } from "../../volume/volume.js";
import type { ApiDependencies } from "../dependencies.js";
import { AnswerBudget } from "../grpc/answer-size.js";
import { canonicalDirectory, checkPageSize, checkVolume, refuse } from "../grpc/fields.js";
import { toRevision } from "../grpc/messages.js";
import { refuseToken } from "../grpc/page-token.js";
import type { Handler } from "../grpc/services.js";
import { wayBeforeDamage } from "../recovery/alarm-damage.js";
import { markPinned } from "../recovery/pins.js";
import { checkPagePosition, fromToken, PAGE_MS_MAX, toToken } from "./page.js";

/** A page token: the id of the listing, and the last path that was scanned. */
const TOKEN = /^([\w-]{16}) (.+)$/s;

export const listDeleted =
  ({ volumeName, past, history, alarms }: ApiDependencies): Handler<"listDeleted"> =>
  async (request, context) => {
    checkVolume(request.volume, volumeName);
    const tree = canonicalDirectory(request.path);
    const size = checkPageSize(request.pageSize);
    const [id = randomBytes(12).toString("base64url"), after] = fromToken(request.pageToken, TOKEN) ?? [];
    if (after !== undefined && after !== tree && problemOfPath(checkPagePosition(Buffer.from(after), tree).toString()))
      refuseToken();
    const deleted = new DeletedPaths(past, readerWalk(past, tree, [undefined], context, id), context);
    const shown = (info: RevisionInfo | undefined) => info && toRevision(volumeName, info, context.rights);
    const entryOf = (path: FilePath, gone: DeletedPath): DeletedEntry => {
      const type = FileType[gone.type.toUpperCase() as Uppercase<EntryType>];
      return create(DeletedEntrySchema, { path, type, last: shown(gone.last), deletion: shown(gone.deletion) });
    };
    if (request.summarize) {
      if (tree === "" || (!request.within && (await past.files.peekAnyway(tree))))
        refuse("path", "exists, so it has no deletion to take back");
      const around = await Array.fromAsync((await history.catalog()).capturesAround(tree));
      const captured = around.filter(({ path }) => context.rights.mayReadAll(path));
      const found = await summaryOf(tree, deleted.scan(true, undefined, true), captured);
      const summary = found.file
        ? { file: entryOf(tree, found.file) }
        : {
            restoreTime: timestampFromMs(found.pointMs),
            filesDeletedEarlier: BigInt(found.files),
            earlierTimes: found.parts.map(({ timeMs }) => timestampFromMs(timeMs)),
          };
      return { summary: { ...summary, ...(await wayBeforeDamage({ alarms, past, history }, tree, summary, context)) } };
    }

    const untilMs = performance.now() + PAGE_MS_MAX;
    const budget = new AnswerBudget();
    const entries: DeletedEntry[] = [];
    let last = "";
    let nextPageToken = "";
    for await (const { path, deleted: gone } of deleted.scan(request.recursive, after as FilePath | undefined)) {
      const entry = gone && entryOf(path, gone);
      const isFull = entry && (entries.length === size || !budget.takes(DeletedEntrySchema, entry));
      if (last !== "" && (isFull || performance.now() > untilMs)) {
        nextPageToken = toToken([id, last]);
        break;
      }
      if (entry) entries.push(entry);
      last = path;
    }
    await markPinned(
      history,
      entries.flatMap(({ last, deletion }) => [last, deletion]),
    );
    return { entries, nextPageToken };
  };
