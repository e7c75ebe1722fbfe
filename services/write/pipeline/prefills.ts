import { NO_ACL, permissionsIn } from "../../model/attributes/acl.js";
import { hasOnlyModeAndOwner } from "../../model/attributes/file-metadata.js";
import { type ModeOptions, modeRequestOf } from "../../model/attributes/umask.js";
import type { Content } from "../../model/content.js";
import type { Intent } from "../../model/operation-request.js";
import { pathHash } from "../../model/paths/path.js";
import type { Batons } from "../../storage/protocol/batons.js";
import { LIKELY_MODE } from "../../storage/protocol/fast-path/enter.js";
import { FAST_PATH_BYTES_MAX, FAST_PATH_PATHS_MAX, type Prefill } from "../../storage/protocol/fast-path/jobs.js";
import { type Heads, ignoreDamage } from "../../storage/protocol/heads.js";
import type { Volume } from "../../volume/volume.js";

const NOTHING = new Uint8Array();

const bytesOf = (content: Content | undefined): Uint8Array | undefined =>
  content ? ("inline" in content.body ? content.body.inline : undefined) : NOTHING;

/**
 * Predicts the new files of an operation (prefills) from the last known revisions of their paths. The stage `prepare`
 * writes them speculatively to temporary files. It sends these writes to the I/O thread together with the calls that
 * take the batons (per-path ownership records), which saves a round trip. Correctness never depends on a prediction:
 * the stage `execute` computes the real content and attributes, and rewrites the file if they differ.
 */
export class Prefills {
  constructor(
    private readonly volume: Pick<Volume, "kind">,
    private readonly batons: Batons,
    private readonly heads: Heads,
    private readonly inlineBytesMax: number,
  ) {}

  async of(intents: readonly Intent[], timeMs: number, options: ModeOptions): Promise<(Prefill | undefined)[]> {
    if (intents.length > FAST_PATH_PATHS_MAX) return [];
    const prefills: (Prefill | undefined)[] = [];
    const nowNs = BigInt(timeMs) * 1_000_000n;
    try {
      for (const intent of intents) prefills.push(await this.prefill(intent, nowNs, options));
    } catch {
      // A prediction is optional, so ignore the error. A later stage that needs the same record reports it.
    }
    return prefills;
  }

  private async prefill(
    { path, source, mode, owner, mtimeNs, xattrs }: Intent,
    nowNs: bigint,
    options: ModeOptions,
  ): Promise<Prefill | undefined> {
    if (xattrs || mtimeNs === "keep") return undefined;
    const bytesMax = Math.min(FAST_PATH_BYTES_MAX, this.inlineBytesMax);
    // On a network volume a wrong prediction costs several round trips, so it has only what the request says.
    if (this.volume.kind === "network") {
      if (source?.from !== "bytes" || source.bytes.length > bytesMax) return undefined;
      const time = { mtimeNs: mtimeNs ?? nowNs, isNow: mtimeNs === undefined };
      return { bytes: source.bytes, mode: LIKELY_MODE, ...time, lacksRights: true };
    }
    let like: Content | undefined;
    let bytes: Uint8Array | undefined;
    if (source?.from === "revision" && source.sizeBytes <= bytesMax) {
      like = await source.find();
      bytes = bytesOf(like);
    } else if (source?.from === "bytes" || source?.from === "append") {
      const last = this.batons.guess(pathHash(path))?.owner ?? (await this.batons.cold.guess(path))?.last;
      like = last && (await this.heads.headAt(path, last).catch(ignoreDamage))?.change.content;
      const before = source.from === "append" ? bytesOf(like) : NOTHING;
      bytes = before && (before.length === 0 ? source.bytes : Buffer.concat([before, source.bytes]));
    }
    if (!bytes || bytes.length > bytesMax || (like && !hasOnlyModeAndOwner(like))) return undefined;
    const request = modeRequestOf(mode, options);
    const bits = request.chosen ?? like?.mode ?? permissionsIn({ defaultAcl: NO_ACL }, "file", undefined, request).mode;
    return { bytes, mode: bits, owner: owner ?? like?.owner, mtimeNs: mtimeNs ?? nowNs };
  }
}
