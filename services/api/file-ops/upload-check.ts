import type { UploadHeader } from "#gen/file_ops_service_pb.js";
import type { Asker } from "../../write/content-rules/parsers.js";
import type { PathRules } from "../../write/content-rules/path-rules.js";
import type { Scan } from "../../write/content-rules/scan.js";

/**
 * Checks an upload against the configured content rules while it arrives, so that a violation ends the upload early.
 */
export class UploadCheck {
  private readonly scan: Scan;
  private isOver = false;

  constructor(
    private readonly rules: PathRules,
    /** Whether the upload may go on after this error. */
    private readonly isTolerated: (error: unknown) => Promise<boolean>,
    asker: Asker,
  ) {
    this.scan = rules.beginScan(asker);
  }

  header({ sizeBytes = 0n, sha256 }: UploadHeader): Promise<void> {
    return this.step(async () => {
      this.rules.checkSize(Number(sizeBytes));
      if (sha256.length > 0) this.rules.checkDigest(sha256);
      else this.rules.checkWithoutDigest();
    });
  }

  /** For a resumed upload, checks the bytes that an earlier stream sent. The rules may have changed since then. */
  held(read: () => AsyncIterable<Uint8Array>): Promise<void> {
    return this.step(() => this.scan.read(read));
  }

  chunk(data: Uint8Array, offset: number): Promise<void> {
    return this.step(async () => {
      this.rules.checkSize(offset + data.length);
      await this.scan.write(data, offset);
    });
  }

  end(sha256: Uint8Array): Promise<void> {
    return this.step(async () => {
      if (await this.scan.end()) this.rules.scanned(sha256);
    });
  }

  private async step(check: () => Promise<void>): Promise<void> {
    if (this.isOver) return;
    try {
      await check();
    } catch (error) {
      if (!(await this.isTolerated(error))) throw error;
      this.isOver = true;
    }
  }
}
