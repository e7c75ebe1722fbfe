/** Helpers to store a symbolic link as a revision, like a file. docs/change.md describes the behaviour for users. */

import { hash } from "node:crypto";
import { type ExtendedAttributes, metadataOf, NO_ATTRIBUTES, sameMetadata } from "./attributes/file-metadata.js";
import { type Content, sameBytes } from "./content.js";

/** Linux gives every link these bits, and never looks at them. */
export const LINK_MODE = 0o777;
/** PATH_MAX, without the zero at the end. */
export const LINK_BYTES_MAX = 4095;

/** The extended attributes that a symlink can have. Linux allows neither ACLs nor `user.` attributes on a link. */
export type LinkAttributes = Pick<ExtendedAttributes, "systemXattrs">;

const linkMetadataOf = (owner: Content["owner"], { systemXattrs }: LinkAttributes) =>
  metadataOf({ mode: LINK_MODE, owner }, { ...NO_ATTRIBUTES, systemXattrs });

/** Whether a live link has the owner and the attributes of `content`. */
export const sameLinkMetadata = (content: Content, owner: Content["owner"], found: LinkAttributes): boolean =>
  sameMetadata(linkMetadataOf(content.owner, content), linkMetadataOf(owner, found));

/** A link's bytes are its target, so the store, packs and verification treat it as a small file. */
export const linkContent = (target: Uint8Array, owner: Content["owner"], attributes: LinkAttributes): Content => ({
  sha256: hash("sha256", target, "buffer"),
  sizeBytes: target.length,
  ...linkMetadataOf(owner, attributes),
  link: target,
  body: { inline: target },
});

/**
 * Whether this content is a file or a symbolic link. The digest does not show that: a link has the same digest as a
 * file that contains the link's target.
 */
export const typeOfContent = ({ link }: Pick<Content, "link">): "file" | "symlink" => (link ? "symlink" : "file");

/** Whether two link targets are equal. Undefined means "not a link", and equals only undefined. */
export const sameTarget = (left: Uint8Array | undefined, right: Uint8Array | undefined): boolean =>
  left && right ? sameBytes(left, right) : left === right;

/** Says why no link can have this target; undefined when one can. */
export function problemOfTarget(target: Uint8Array): string | undefined {
  if (target.length === 0) return "is empty";
  if (target.length > LINK_BYTES_MAX) return `is longer than ${LINK_BYTES_MAX} bytes`;
  return target.includes(0) ? "has a zero byte" : undefined;
}

/**
 * Whether entries of this type have a content, as regular files and symbolic links do. Only these have etags and
 * backups. A file may replace a link, and a link may replace a file.
 */
export const hasContent = (type: string | undefined): type is "file" | "symlink" =>
  type === "file" || type === "symlink";
