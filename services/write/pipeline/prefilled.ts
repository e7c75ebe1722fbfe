import { type Content, sameBytes } from "../../model/content.js";
import { hasOnlyModeAndOwner, sameOwner } from "../../model/file-metadata.js";
import { fastPathCounts } from "../../storage/protocol/fast-path/counts.js";
import type { Prefill } from "../../storage/protocol/fast-path/jobs.js";
import { volumeUser } from "../../volume/user.js";
import type { Attributes, Handle, Inspected } from "../../volume/volume.js";

/** Whether the file with `stat`, which was filled with `prefill`, holds `bytes` with the attributes `wanted`. */
const isRight = (prefill: Prefill, { stat }: Inspected, bytes: Uint8Array, wanted: Attributes): boolean =>
  prefill.mode === wanted.mode &&
  prefill.mtimeNs === wanted.mtimeNs &&
  (sameOwner(prefill.owner, wanted.owner) || sameOwner(stat.owner, wanted.owner)) &&
  (!wanted.isGroupBound || stat.owner.gid === wanted.owner?.gid) &&
  hasOnlyModeAndOwner(wanted) &&
  (prefill.bytes === bytes || sameBytes(prefill.bytes, bytes));

/**
 * A staged file into which the stage `prepare` may have written all or part of a prefill: the predicted content and
 * attributes.
 */
export class Prefilled {
  constructor(
    readonly handle: Handle,
    private readonly prefill: Prefill | undefined,
    /** Set if the whole prefill is in the file. */
    private filled: Inspected | undefined,
  ) {}

  /** The bytes of `content`, if they are the prefill and have read back with its digest. */
  holding({ body, sha256 }: Content): Uint8Array | undefined {
    const isPrefill = "inline" in body && body.inline === this.prefill?.bytes;
    return isPrefill && this.filled && sameBytes(this.filled.sha256, sha256) ? body.inline : undefined;
  }

  /** `Handle.fill`, which has nothing left to do if the prefill was right. */
  async fill(bytes: Uint8Array, wanted: Attributes): Promise<Inspected> {
    if (this.prefill && this.filled && isRight(this.prefill, this.filled, bytes, wanted)) return this.filled;
    await this.discard();
    return await this.handle.fill(bytes, wanted);
  }

  /** Makes the file empty after it was filled in part, with or without a prefill. */
  async restart(): Promise<void> {
    this.filled = undefined;
    await (this.prefill ? this.discard() : this.handle.truncate(0));
  }

  /**
   * Discards a wrong prefill: truncates the file, and resets owner and mode, since setting xattrs requires write
   * permission.
   */
  async discard(): Promise<void> {
    if (!this.prefill) return;
    fastPathCounts.wrongPrefills += 1;
    await this.handle.truncate(0);
    await this.handle.setAttributes({ mode: 0o600, owner: volumeUser(), mtimeNs: this.prefill.mtimeNs });
  }
}
