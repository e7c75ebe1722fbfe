// Compact in-memory storage for the many file writes of a large transaction. The metadata of each write is packed into
// a fixed-size record in a shared buffer, a *slab*.

import type { SentRange, TreeIntent } from "../../model/large-change.js";
import type { Precondition } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";

/** The offset of each field in a packed write. */
const AT = { offset: 0, sizeBytes: 8, seconds: 16, nanos: 24, mode: 28, flags: 30, sha256: 31, end: 63 };
const FLAG = { hasMode: 1, hasTime: 2, replacesType: 4, keepRights: 8 };
const WRITES_IN_SLAB = 1_024;
const NS = 1_000_000_000n;

type Fields = Pick<TreeIntent, "path" | "precondition" | "mode" | "keepRights" | "replacesType" | "deltaBasePath"> &
  Omit<SentRange, "from"> & { readonly mtimeNs: bigint | undefined };

/** A view of one packed write in a slab. Do not copy it with an object spread, which would drop the getters. */
class SentWrite implements TreeIntent {
  constructor(
    readonly path: FilePath,
    readonly precondition: Precondition,
    readonly deltaBasePath: FilePath | undefined,
    private readonly slab: Buffer,
    private readonly at: number,
  ) {}

  get kind(): "WRITE" {
    return "WRITE";
  }

  get source(): SentRange {
    const { slab, at } = this;
    return {
      from: "sent",
      offset: slab.readDoubleLE(at + AT.offset),
      sizeBytes: slab.readDoubleLE(at + AT.sizeBytes),
      sha256: slab.subarray(at + AT.sha256, at + AT.end),
    };
  }

  get mode(): number | undefined {
    return this.has(FLAG.hasMode) ? this.slab.readUInt16LE(this.at + AT.mode) : undefined;
  }

  get mtimeNs(): bigint | undefined {
    const { slab, at } = this;
    if (!this.has(FLAG.hasTime)) return undefined;
    return slab.readBigInt64LE(at + AT.seconds) * NS + BigInt(slab.readInt32LE(at + AT.nanos));
  }

  get replacesType(): boolean {
    return this.has(FLAG.replacesType);
  }

  get keepRights(): boolean {
    return this.has(FLAG.keepRights);
  }

  private has(flag: number): boolean {
    return (this.slab.readUInt8(this.at + AT.flags) & flag) !== 0;
  }
}

/**
 * Packs the write intents of a large transaction into buffers. Plain objects would take twice the memory, all on the JS
 * heap (I14).
 */
export class SentWrites {
  private slab = Buffer.alloc(0);
  private used = 0;

  add({
    path,
    precondition,
    offset,
    sizeBytes,
    sha256,
    mode,
    keepRights,
    mtimeNs,
    replacesType,
    deltaBasePath,
  }: Fields): TreeIntent {
    if (this.used === this.slab.length) [this.slab, this.used] = [Buffer.alloc(WRITES_IN_SLAB * AT.end), 0];
    const { slab, used: at } = this;
    this.used += AT.end;
    slab.writeDoubleLE(offset, at + AT.offset);
    slab.writeDoubleLE(sizeBytes, at + AT.sizeBytes);
    slab.writeBigInt64LE((mtimeNs ?? 0n) / NS, at + AT.seconds);
    slab.writeInt32LE(Number((mtimeNs ?? 0n) % NS), at + AT.nanos);
    slab.writeUInt16LE(mode ?? 0, at + AT.mode);
    const given = (mode === undefined ? 0 : FLAG.hasMode) | (mtimeNs === undefined ? 0 : FLAG.hasTime);
    slab.writeUInt8(given | (replacesType ? FLAG.replacesType : 0) | (keepRights ? FLAG.keepRights : 0), at + AT.flags);
    slab.set(sha256, at + AT.sha256);
    return new SentWrite(path, precondition, deltaBasePath, slab, at);
  }
}
