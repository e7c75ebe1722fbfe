import { PathNotPlainError } from "../../errors/index.js";
import { OvertakenReadError } from "../../past/errors.js";
import { sideOf } from "../../past/side.js";
import { rangeOf } from "../content-sender.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkVolume } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { entryAt } from "./stat-past.js";

export const readPast = (dependencies: ApiDependencies): Handler<"readPast"> =>
  async function* (request, context) {
    const { volumeName, reading, past } = dependencies;
    checkVolume(request.volume, volumeName);
    const range = rangeOf(request, context);
    const entry = await entryAt(dependencies, range.path, request.point, context);
    const { type, revision, etag } = entry.file;
    if (type !== "file") throw new PathNotPlainError({ path: range.path, what: type });
    const messages = revision > 0 ? reading.revision(range, entry.revision ?? revision) : await reading.live(range);
    for await (const message of messages) {
      const { part } = message;
      if (part.case === "header") part.value.pointNote = entry.pointNote;
      if (part.case === "header" && entry.note) part.value.warnings = [entry.note];
      if (part.case === "header" && revision === 0 && part.value.file?.etag !== etag)
        throw new OvertakenReadError(range.path);
      // Revision 0 means that the history has no copy of the file, and that the live file stands in for its past
      // content. That is valid only if the file did not change during the read. `sideOf` checks this and throws
      // otherwise, so the client never gets the trailer that would confirm the download.
      if (part.case === "trailer" && revision === 0) await sideOf(past, entry);
      yield message;
    }
  };
