import type { ChannelCredentials, ChannelOptions, Interceptor } from "@grpc/grpc-js";
import type { CallOptions, ChangeOptions } from "./call-options.js";
import type { LeftOutEntry } from "./gen/safefile/v1/file_ops_service_pb.js";
import type { ModifiedTime } from "./modified-time.js";
import type { RetryPolicy } from "./retry.js";
import type { TokenSource } from "./token.js";

export interface ClientOptions {
  /**
   * The ids of locks that are held elsewhere, for example by a parent process. Every change of this client fails once
   * one of these locks has ended.
   */
  readonly fencingLockIds?: readonly string[] | undefined;
  /**
   * `host:port`, or several addresses as a list or as `ipv4:10.0.0.1:7420,10.0.0.2:7420`: the client uses the first
   * that answers. Any other form throws an AddressError. A proxy named by the environment (`http_proxy` and the like)
   * is never used for a loopback address.
   */
  readonly address?: string | readonly string[];
  /**
   * An alternative to `address`. Give either a list of `host:port`, of which the client uses the first that answers, or
   * a single `dns:///host:port` whose host name resolves to all replicas.
   */
  readonly addresses?: readonly string[];
  /**
   * The PEM file of the trusted certificate authorities. It turns on TLS, as `certificate`, `key` and `serverName` do.
   * Default: the authorities that Node trusts. All PEM files are read for each new connection, so renewed ones are used
   * without a restart.
   */
  readonly ca?: string;
  /** The PEM file of the client's certificate and any intermediate certificates. It identifies the caller. */
  readonly certificate?: string;
  /** The PEM file of the certificate's key. */
  readonly key?: string;
  /**
   * The name that the server's certificate must have. Default: the host of the first address. For several addresses,
   * give the name that the certificates of all replicas share.
   */
  readonly serverName?: string;
  /**
   * A bearer token that identifies the caller, or a function that supplies the token for each call. If the service
   * rejects a token, the function is called again, and the call is retried once with the same request id. A token
   * requires TLS, a loopback address or a Unix socket; otherwise the constructor throws a CredentialError.
   */
  readonly token?: TokenSource;
  /** Other credentials of gRPC, in place of `ca`, `certificate` and `key`. Default: plain text. */
  readonly credentials?: ChannelCredentials;
  /** Interceptors of grpc-js. They see each attempt of each call, but not the health checks of a failover. */
  readonly interceptors?: readonly Interceptor[];
  /** Channel options of grpc-js. They override the client's own, except for its load balancing. */
  readonly channelOptions?: ChannelOptions;
  /**
   * The deadline of a call, including retries. A call's `lockWaitMs` is added to it. Default: 30 s, or an hour for a
   * move or a recursive remove.
   */
  readonly deadlineMs?: number;
  /** How long a stream of content may make no progress, and a watch may be silent. Default 60 s. */
  readonly idleMs?: number;
  /** The volume of all calls. Default: the replica's only volume. */
  readonly volume?: string;
  /**
   * The bits that new files and directories without a `mode` do not get, besides those of the replica's umask. Pass
   * `process.umask()` to obey that of this process. Default: 0.
   */
  readonly umask?: number | undefined;
  readonly windows?: Windows;
  readonly retry?: Partial<RetryPolicy>;
}

/** Buffer sizes of a connection. */
export interface Windows {
  /** How many bytes the server may send ahead of the reader. Default 4 MiB. Raise it for a distant server. */
  readonly receiveBytes?: number;
  /** The size of one chunk of an upload, at most 1 MiB. Default 256 KiB. */
  readonly chunkBytes?: number;
}

export interface StatOptions extends CallOptions {
  /**
   * Makes sure that the reported digest is current: the server reads the file unless it can prove that no other program
   * has changed it. That may take long.
   */
  readonly verify?: boolean;
}

export interface ListOptions extends StatOptions {
  /** List everything below the path, at any depth. */
  readonly recursive?: boolean;
  /** Entries per page. Default 1,000. */
  readonly pageSize?: number;
  /** Called for each entry that the listing omits, such as one whose name is not valid in a path. */
  readonly onLeftOut?: (entry: LeftOutEntry) => void;
}

export interface ReadOptions extends CallOptions {
  readonly offset?: number;
  /** How many bytes to read at most. Default: up to the end. */
  readonly limit?: number;
}

export interface WholeReadOptions extends ReadOptions {
  /** Content of more bytes than this throws a RangeError. Default 64 MiB. */
  readonly bytesMax?: number;
}

export interface WriteOptions extends ChangeOptions {
  /** The permission bits. Default: those of the file. A new one obeys the umask. */
  readonly mode?: number;
  /** The modification time to give the file, as `cp -p` does. Default: the time of the change. */
  readonly modifiedTime?: ModifiedTime;
}

export interface RemoveOptions extends ChangeOptions {
  /** Delete a directory with everything below it. */
  readonly recursive?: boolean;
}

export interface IncidentsOptions extends Omit<ListOptions, "recursive" | "onLeftOut" | "verify"> {
  /** List only incidents that are not resolved. */
  readonly unresolvedOnly?: boolean;
}

export interface DrainOptions extends CallOptions {
  /** How long the replica waits for changes under way. Default: the server's own. */
  readonly drainWaitMs?: number;
}

/** Converts the byte range to the fields of a request. */
export function rangeOf({ offset, limit }: ReadOptions): { offset: bigint; limit: bigint } {
  return { offset: BigInt(offset ?? 0), limit: BigInt(limit ?? 0) };
}
