import { hash } from "node:crypto";
import type { Check, Intent, Precondition, Source } from "../../model/operation-request.js";
import { unknownKind } from "../../model/unknown-kind.js";
import type { HashedField } from "./intent-fields.js";

/**
 * Hashes the parameters of a request. A repeated request id with the same digest is a retry; with another digest it is
 * an error (I5). `intents` and `checks` must be sorted by path. `asked` is the request in its original form, and is
 * hashed instead of them if given. Callers pass it if a retry may produce other intents, as a recursive delete does.
 */
export function requestSha256(intents: readonly Intent[], checks: readonly Check[] = [], asked?: unknown): Uint8Array {
  const checked = checks.map(({ path, precondition }) => [path, ...conditions(precondition)]);
  const canonical = asked ?? [...intents.filter(({ isParent }) => !isParent).map(canonicalFormOf), ...checked];
  return hash("sha256", JSON.stringify(canonical), "buffer");
}

const conditions = ({ etag, ifRevision }: Precondition): unknown[] => [etag ?? null, ifRevision ?? null];

/**
 * The canonical JSON form of one path's change. The form must never change, because a retry may reach a newer version
 * of the service, and must get the same digest there.
 */
function canonicalFormOf(intent: Pick<Intent, HashedField>): unknown {
  const { path, kind, source, mode, precondition, mtimeNs, xattrs, createOnly, sticky } = intent;
  // This fails to compile while a field that is classified as hashed is missing here.
  ({ path, kind, source, mode, precondition, mtimeNs, xattrs, createOnly, sticky }) satisfies Record<
    HashedField,
    unknown
  >;
  const plain = [path, kind, source ? contentOf(source) : null, mode ?? null, ...conditions(precondition)];
  if (mtimeNs === undefined && !xattrs && !createOnly) return plain;
  const set = Object.entries(xattrs?.set ?? {}).map(([name, value]) => [name, digest(value)]);
  const all = [...plain, String(mtimeNs ?? ""), set.sort(), [...(xattrs?.remove ?? [])].sort(), createOnly ?? false];
  return sticky ? [...all, "sticky"] : all;
}

function contentOf(source: Source): unknown {
  switch (source.from) {
    case "bytes":
    case "upload":
      return Buffer.from(source.sha256).toString("hex");
    case "link":
      return { link: digest(source.target), sparesFile: source.sparesFile ?? false };
    case "revision":
      return source.revision;
    case "base":
      return null;
    case "append":
      return digest(source.bytes);
    case "patch":
      return source.edits.map(({ offset, lengthBytes, data }) => [offset, lengthBytes, digest(data)]);
    case "path":
      return [source.path];
    case "copy":
      return [source.path, source.revision];
    default:
      return unknownKind(source, "from");
  }
}

const digest = (bytes: Uint8Array): string => hash("sha256", bytes, "hex");
