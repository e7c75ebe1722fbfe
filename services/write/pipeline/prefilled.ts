/**
 * To save a round trip, the write pipeline predicts a new file's content and attributes, and writes them early into the
 * staged (temporary) file. The prediction is called a prefill. This file keeps a correct prefill, and discards a wrong
 * one.
 */

import { hasOnlyModeAndOwner, sameOwner } from "../../model/attributes/file-metadata.js";
import { type Content, sameBytes } from "../../model/content.js";
import { fastPathCounts } from "../../storage/protocol/fast-path/counts.js";
import type { Prefill } from "../../storage/protocol/fast-path/jobs.js";
import { volumeUser } from "../../volume/user.js";
import type { Attributes, Handle, Inspected } from "../../volume/volume.js";

/** Whether the prefill was correct, so that the staged file already holds `bytes` with the attributes `wanted`. */
const isRight = (prefill: Prefill, { stat }: Inspected, bytes: Uint8Array, wanted: Attributes): boolean =>
  prefill.mode === wanted.mode &&
  prefill.mtimeNs === wanted.mtimeNs &&
  (sameOwner(prefill.owner, wanted.owner) || sameOwner(stat.owner, wanted.owner)) &&
  (!wanted.isGroupBound || stat.owner.gid === wanted.owner?.gid) &&
  hasOnlyModeAndOwner(wanted) &&
  !wanted.isNoDump &&
  (prefill.bytes === bytes || sameBytes(prefill.bytes, bytes));

/** A staged file that may already hold all or part of a prefill. */
export class Prefilled {
  constructor(
    readonly handle: Handle,
    private readonly prefill: Prefill | undefined,
    /** The stat and digest that were read back from the file. Set only if the whole prefill was written. */
    private filled: Inspected | undefined,
  ) {}

  /**
   * Returns the content's inline bytes if the file was prefilled with them and has the right digest. Otherwise
   * undefined.
   */
  holding({ body, sha256 }: Content): Uint8Array | undefined {
    const isPrefill = "inline" in body && body.inline === this.prefill?.bytes;
    return isPrefill && this.filled && sameBytes(this.filled.sha256, sha256) ? body.inline : undefined;
  }

  /** Writes `bytes` and sets the attributes, unless the prefill was correct. Returns the file's stat and digest. */
  async fill(bytes: Uint8Array, wanted: Attributes): Promise<Inspected> {
    if (this.prefill && this.filled && isRight(this.prefill, this.filled, bytes, wanted)) return this.filled;
    if (this.prefill?.lacksRights && this.filled && sameBytes(this.prefill.bytes, bytes))
      return await this.handle.fill(bytes, wanted, this.prefill.mtimeNs === wanted.mtimeNs);
    await this.discard();
    return await this.handle.fill(bytes, wanted);
  }

  /** Makes the file empty after it was filled in part, with or without a prefill. */
  async restart(): Promise<void> {
    this.filled = undefined;
    await (this.prefill ? this.discard() : this.handle.truncate(0));
  }

  /**
   * Discards a wrong prefill by truncating the file. Also makes the file writable by the service again. The predicted
   * owner or mode may deny that, and setting the real xattrs requires write permission.
   */
  async discard(): Promise<void> {
    if (!this.prefill) return;
    fastPathCounts.wrongPrefills += 1;
    await this.handle.truncate(0);
    if (this.prefill.lacksRights) return;
    await this.handle.setAttributes({ mode: 0o600, owner: volumeUser(), mtimeNs: this.prefill.mtimeNs });
  }
}
