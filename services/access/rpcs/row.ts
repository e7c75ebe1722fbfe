import type { Action } from "../policy-schema.js";

/** A permission that the caller must have before the handler sees its request. */
export interface Need {
  readonly action: Action;
  /** A second action that is enough instead. A denial names only `action`. */
  readonly alternative?: Action;
  /** The path from the request, not yet validated. "" is the volume. */
  readonly path: string;
  /** The field that holds the path, for errors. */
  readonly field: string;
  /**
   * What the permission must cover. `path`: only the path. `tree`: the path and everything below it. `unnamed`: a child
   * of the directory `path` whose name is not valid in a path.
   */
  readonly extent: "path" | "tree" | "unnamed";
}

/**
 * Classifies a request field that refers to data but needs no permission. Each value is a reason why the field cannot
 * be used to bypass the policies:
 *
 * - `own`: an id that is valid only for the identity that created it. Others get "not found".
 * - `position`: a cursor in a list or stream. The response is filtered by the rights of the current caller.
 * - `filter`: only narrows the response, whose entries are authorized one by one.
 */
export type FieldUse = "own" | "position" | "filter";

/**
 * What an RPC does with a deployed path: the link `P` to `P.releases/N`, or a path below that link. api/deployed
 * implements it, and a test holds each RPC to its value.
 *
 * - `follow`: reads the release, and answers under the path that was sent.
 * - `opt-in`: like `follow` if the request asks for it. Otherwise it sees only the link.
 * - `entry`: `P` is the link itself. A path below it is that entry of the release.
 * - `release`: works on the release, and names it.
 * - `releases`: covers the path in all releases.
 * - `warn`: reaches no release, and says so in a warning or an error.
 * - `link`: `P` is the link itself. A path below it is refused.
 * - `name`: the path is only compared with others, as that of a lock is.
 * - `none`: the request has no path.
 */
export type DeployedUse = "follow" | "opt-in" | "entry" | "release" | "releases" | "warn" | "link" | "name" | "none";

/** The contents that an RPC reaches: only those of the files that it names, or also those below a directory. */
export type ContentRead<Request> =
  | { readonly extent: "files" }
  | {
      readonly extent: "trees";
      /** The directories below which this request reads contents. */
      readonly trees: (request: Request) => readonly string[];
    };

/**
 * All that the service decides by the RPC of a call. The command compiles this folder too, so the names of quotas and
 * tasks are parameters, which api/grpc/rights.ts fills in.
 */
export interface RpcRow<Request = never, Quota = string, Task = string> {
  /** The permissions for a request, or for one message of a stream. */
  readonly needs: (request: Request) => readonly Need[];
  /** The most permissions for one request, if that is not NEEDS_MAX. */
  readonly needsMax?: number;
  /** The `FieldUse` of the request's ids, cursors and filters, keyed by their protobuf field names. */
  readonly uses: Readonly<Record<string, FieldUse>>;
  /**
   * Set for an RPC whose whole request stream is a single change (ChangeTree). It is then used instead of `needs` to
   * authorize each message. Unlike `needs`, it is not limited to NEEDS_MAX permissions.
   */
  readonly series?: (request: Request) => Iterable<Need>;
  /** A call holds one slot of each, from its authorization to its end. */
  readonly quotas: readonly Quota[];
  /**
   * How a call counts against its caller's rates.
   *
   * - `plain`: as one call, and the content in its request.
   * - `diff`: also the content in its response.
   * - `transfer`: a stream of content, which is slowed down to the byte rate.
   * - `changes`: a transfer of independent changes. Each counts as a call, and has its own result and audit entry.
   * - `watch`: as one call. It lasts until one side ends it, so it has no duration, and a drain does not wait for it.
   * - `upkeep`: apart from all other calls, so that a caller at its limit can still keep its locks.
   */
  readonly traffic: "plain" | "diff" | "transfer" | "changes" | "watch" | "upkeep";
  /** Set if a request can make its call a watch. The call then has that `traffic`, and these quotas. */
  readonly asWatch?: { readonly isAsked: (request: Request) => boolean; readonly quotas: readonly Quota[] };
  /**
   * - `change`: always gets an audit entry.
   * - `freeing`: a change that must work on a full volume, so its entry may use the reserve (I20).
   * - `read`: gets one with `auditReads`, if it is refused, or if it is for administrators.
   * - `renewal`: a read that cannot disclose content.
   */
  readonly audit: "change" | "freeing" | "read" | "renewal";
  /** Set if a call can return or copy the content of files. A search of the audit trail then finds it by them. */
  readonly reads?: ContentRead<Request>;
  /** Describes the revision, snapshot or option that a request is about, for its audit entry. */
  readonly note?: (request: Request) => string | undefined;
  /** Whether the console's port offers it. */
  readonly isInConsole: boolean;
  /**
   * The worst state of the volume in which it is served. While `recovering`, a full or read-only volume blocks the
   * replay of the journal, and a call fails only for the files that are still to be rewritten.
   */
  readonly servedWhile: "healthy" | "recovering" | "hanging";
  /** The scheduler's task that a long call runs as. */
  readonly task: Task | undefined;
  readonly deployed: DeployedUse;
  /**
   * Set for a stream that cannot resume, or only by repeating work in proportion to its size. It might never finish
   * within the life of a short token, so it goes on after its credentials expire. A revocation still ends it.
   */
  readonly outlastsExpiry?: true;
  /** Set to take the direct path, which does not check the size of a response. It changes only the speed. */
  readonly isDirect?: true;
  /**
   * Set if an open page of the console repeats it, to show the state of the service. Such a call tells nothing of a
   * file's content, so even an administrator's is audited as a plain read. The console's calls count for no caller in
   * the report, where they would bury those of programs.
   */
  readonly isPolled?: true;
  /** Set if its calls stay out of the report, so that reading the report does not change it. */
  readonly isUnreported?: true;
}
