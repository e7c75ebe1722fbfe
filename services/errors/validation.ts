import { SafeOperationError } from "./safe-operation-error.js";

const SPELLING_SHOWN_MAX = 255;

/** The request cannot be carried out as it stands. */
export class ValidationError extends SafeOperationError {}

export class PathInvalidError extends ValidationError {
  constructor(details: { field: string; problem: string; spelling?: string | undefined }) {
    const { field, problem, spelling } = details;
    // Unusual bytes in a path must be sent escaped, and `spelling` is the correctly escaped form of this path. Suggest
    // it only if it is short, because errors travel in gRPC trailers, whose size is limited.
    const isShown = spelling !== undefined && spelling.length <= SPELLING_SHOWN_MAX;
    super(
      "PATH_INVALID",
      "INVALID_ARGUMENT",
      `The path in ${field} ${problem}. Nothing was changed; correct the path.${isShown ? ` A file with exactly these bytes is called ${spelling}` : ""}`,
      {
        metadata: { field, problem, ...(isShown && { spelling }) },
        fields: [{ field, description: problem }],
      },
    );
  }
}

/** Descriptions for those values of `what` in `PathNotPlainError` that are not self-explanatory. */
const OBSTACLES: Readonly<Record<string, string>> = {
  symlink: "a symbolic link",
  other: "a special file, such as a device or a socket",
  mount: "a mount of another file system",
  "not-a-directory": "something that is not a directory",
};

/** The path or one of its ancestors has a type that the call cannot use, such as a symlink or a mount point. */
export class PathNotPlainError extends ValidationError {
  constructor(details: { path: string; what: string }, remedy?: string) {
    const { path, what } = details;
    const problem = `is, or leads through, ${OBSTACLES[what] ?? `a ${what}`}`;
    const advice =
      remedy ??
      (what === "symlink"
        ? "name the path that the link leads to. The files of a deployed path lie in PATH.releases"
        : "move that away, or choose another path");
    super(
      "PATH_INVALID",
      "INVALID_ARGUMENT",
      `${path} ${problem}, which this call cannot use. Nothing was changed; ${advice}.`,
      { metadata: { path, what }, fields: [{ field: "path", description: problem }] },
    );
  }
}

/** A tree to be moved or deleted has an entry whose name is not a valid path in the API. */
export class EntryNotNamedError extends ValidationError {
  constructor(details: { path: string; name: string; problem: string }) {
    const { path, name, problem } = details;
    super(
      "PATH_INVALID",
      "INVALID_ARGUMENT",
      `${path} holds "${name}", a name that no request can carry: it ${problem}. Nothing was changed; rename that entry (AdoptFile, or safefile adopt), then try again.`,
      { metadata: details, fields: [{ field: "path", description: `holds a name that ${problem}` }] },
    );
  }
}

/**
 * AdoptFile, which renames an entry with an invalid name, has created the new name but could not remove the old one.
 */
export class EntryStaysError extends ValidationError {
  constructor(details: { path: string; entry: string; problem: string }, cause?: unknown) {
    const { path, entry, problem } = details;
    super(
      "PRECONDITION_FAILED",
      "ABORTED",
      `${path} was made, but its old name "${entry}" could not be removed (${problem}) and is still there. Nothing was lost; compare the two, and remove the one that you do not need.`,
      { metadata: details, outcome: "COMMITTED", cause },
    );
  }
}

export const CAPTURE_ADVICE = "The files of other programs get a history from `safefile capture`.";

export class PathNotFoundError extends ValidationError {
  constructor(
    details: { path: string; link?: string },
    advice = "check the path, or look in its revisions for a deleted file.",
  ) {
    super("PATH_NOT_FOUND", "NOT_FOUND", `There is no file at ${details.path}. Nothing was changed; ${advice}`, {
      metadata: details,
      resource: { type: "safefile/file", name: details.path },
    });
  }
}

/** The caller asked for the history of a path that has neither a file nor revisions. */
export class NoHistoryError extends PathNotFoundError {
  constructor(details: { path: string }) {
    super(details, `check the path. It has no history either. ${CAPTURE_ADVICE}`);
  }
}

export class ArgumentInvalidError extends ValidationError {
  /** `lacks` is set if the field is well-formed, but refers to something that has no content or no revisions. */
  constructor(details: { field: string; problem: string; lacks?: "content" | "revisions" | undefined }) {
    const { field, problem, lacks } = details;
    super("ARGUMENT_INVALID", "INVALID_ARGUMENT", `${field} ${problem}. Nothing was changed; correct the request.`, {
      metadata: { field, problem, ...(lacks && { lacks }) },
      fields: [{ field, description: problem }],
    });
  }
}

export class ChecksumMismatchError extends ValidationError {
  constructor(details: { field: string; path: string }) {
    super(
      "CHECKSUM_MISMATCH",
      "INVALID_ARGUMENT",
      `The bytes received for ${details.path} do not match ${details.field}: they were damaged on the way, or the digest is that of other bytes. Nothing was changed; send them again.`,
      { metadata: details, fields: [{ field: details.field, description: "does not match the bytes received" }] },
    );
  }
}

/** A resumed upload begins beyond the last byte that the server holds, which would leave a gap. */
export class UploadOffsetError extends ValidationError {
  constructor(details: { path: string; offset: number; uploadOffset: number; durableOffset: number }) {
    const { path, offset, uploadOffset, durableOffset } = details;
    super(
      "ARGUMENT_INVALID",
      "INVALID_ARGUMENT",
      `chunk.offset is ${offset}, but the server holds ${uploadOffset} bytes of the upload of ${path}. Nothing was changed; continue from byte ${uploadOffset}.`,
      {
        metadata: { path, offset, upload_offset: uploadOffset, upload_durable_offset: durableOffset },
        fields: [{ field: "chunk.offset", description: `must be at most ${uploadOffset}, the bytes held` }],
      },
    );
  }
}

/** The answer to a stream that only asks how far an upload has come. It travels as an error, but is no failure. */
export class UploadProbedError extends UploadOffsetError {}

/** The stream ended before all bytes of the declared size had arrived. */
export class UploadIncompleteError extends ValidationError {
  constructor(details: { path: string; sizeBytes: number; uploadOffset: number }) {
    const { path, sizeBytes, uploadOffset } = details;
    super(
      "CHECKSUM_MISMATCH",
      "INVALID_ARGUMENT",
      `The upload of ${path} ended with ${uploadOffset} of ${sizeBytes} bytes. Nothing was changed, and the received bytes are kept; continue from byte ${uploadOffset}.`,
      {
        metadata: {
          field: "header.size_bytes",
          path,
          actual: uploadOffset,
          limit: sizeBytes,
          upload_offset: uploadOffset,
        },
        fields: [{ field: "header.size_bytes", description: "is more than what was received" }],
      },
    );
  }
}

/** A resumed upload repeats bytes that the server holds, but with other values. */
export class UploadDiffersError extends ValidationError {
  constructor(details: { path: string; uploadId: string; offset: number }) {
    const { path, uploadId, offset } = details;
    super(
      "CHECKSUM_MISMATCH",
      "INVALID_ARGUMENT",
      `The bytes sent for ${path} from byte ${offset} on differ from those that the server holds under upload_id ${uploadId}. Nothing was changed; give other content another upload_id.`,
      {
        metadata: { field: "chunk.data", path, upload_id: uploadId, offset },
        fields: [{ field: "chunk.data", description: "differs from what is held under this upload_id" }],
      },
    );
  }
}

/** The version found at a path. Revision 0 means a directory, or a file that another program has changed. */
interface FoundVersion {
  readonly etag: string;
  readonly revision: number;
}

export class PreconditionFailedError extends ValidationError {
  /** `found` is undefined when there is no file. */
  constructor(details: {
    path: string;
    condition: "etag" | "if_revision";
    wanted: string;
    found: FoundVersion | undefined;
  }) {
    const { path, condition, wanted } = details;
    const { etag, revision } = details.found ?? { etag: "", revision: 0 };
    const found = details.found ? (condition === "etag" ? etag : String(revision)) : "none, since there is no file";
    const what = condition === "etag" ? "etag" : "revision";
    const has = details.found ? `${what} ${found}` : "no file";
    super(
      "PRECONDITION_FAILED",
      "ABORTED",
      `${path} has ${has}, not ${what} ${wanted}: it was changed after you read it. Nothing was changed by this call; read the file again, then repeat the change.`,
      {
        metadata: { path, condition, wanted, etag, revision },
        conditions: [{ type: condition, subject: path, description: `found ${found}, wanted ${wanted}` }],
      },
    );
  }
}

export class AlreadyExistsError extends ValidationError {
  /**
   * `found` describes what exists at the path. It is undefined if that is unknown, as when link(2) reports only EEXIST.
   */
  constructor(
    details: { path: string; found?: FoundVersion | undefined },
    advice = "choose another path, or state in the request what may be replaced",
  ) {
    const { path, found: { revision, etag } = { revision: 0, etag: "" } } = details;
    super(
      "ALREADY_EXISTS",
      "ALREADY_EXISTS",
      `${path} exists already${revision > 0 ? `, as revision ${revision}` : ""}, and this call may only create it. Nothing was changed; ${advice}.`,
      {
        metadata: { path, ...(revision > 0 ? { revision } : {}), ...(etag ? { etag } : {}) },
        resource: { type: "safefile/file", name: path },
      },
    );
  }
}

export class RequestIdReusedError extends ValidationError {
  constructor(details: { requestId: string; operationId: string; field?: string }) {
    super(
      "REQUEST_ID_REUSED",
      "INVALID_ARGUMENT",
      `request_id ${details.requestId} was used before, for another request (${details.operationId}). Nothing was changed by this call; give each new request a new request_id.`,
      {
        metadata: { request_id: details.requestId, operation_id: details.operationId },
        fields: [{ field: details.field ?? "options.request_id", description: "was used with another payload" }],
      },
    );
  }
}

export class VolumeUnknownError extends ValidationError {
  constructor(details: { volume: string }) {
    super(
      "VOLUME_UNKNOWN",
      "NOT_FOUND",
      `This replica does not serve a volume named ${details.volume}. Nothing was changed; correct the name, or leave it out.`,
      { metadata: details, resource: { type: "safefile/volume", name: details.volume } },
    );
  }
}

export class LimitExceededError extends ValidationError {
  /** `whose` is an optional sentence for the message, which says who is using the limited resource. */
  constructor(about: { field: string; limit: string; found?: string; whose?: string; advice?: string }) {
    const { whose, advice = "stay below the limit", ...details } = about;
    super(
      "LIMIT_EXCEEDED",
      "INVALID_ARGUMENT",
      `${details.field} is over the limit of ${details.limit}. ${whose ? `${whose} ` : ""}Nothing was changed; ${advice}.`,
      {
        metadata: { ...details },
        fields: [{ field: details.field, description: `is over the limit of ${details.limit}` }],
      },
    );
  }
}

export class NotImplementedError extends ValidationError {
  constructor(details: { what: string }) {
    super(
      "NOT_IMPLEMENTED",
      "UNIMPLEMENTED",
      `This version of Safefile does not have ${details.what} yet. Nothing was changed; do without it.`,
      {
        metadata: details,
      },
    );
  }
}
