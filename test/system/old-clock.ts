import { readdir, readFile, stat, utimes, writeFile } from "node:fs/promises";
import path from "node:path";
import { type IncarnationId, incarnationBytes } from "../../services/model/operation.js";
import type { OperationRecord } from "../../services/model/record.js";
import { decodeFrame, encodeFrameHeader, FRAME_HEADER_BYTES, FrameType } from "../../services/storage/journal/frame.js";
import { encodeOperation } from "../../services/storage/journal/record.js";
import { decodeOperation } from "../../services/storage/journal/record-decoder.js";

/**
 * Changes the dates of the operations in a volume's journals to those of an earlier version. No replica may serve the
 * volume. The journals keep their own modification times.
 */
export async function redate(volume: string, dateOf: (record: OperationRecord) => number): Promise<void> {
  const journals = path.join(volume, ".safefile/journal");
  for (const incarnation of (await readdir(journals)).sort())
    for (const segment of await readdir(path.join(journals, incarnation))) {
      const file = path.join(journals, incarnation, segment);
      const { atime, mtime } = await stat(file);
      const bytes = await readFile(file);
      redateFrames(bytes, incarnationBytes(incarnation as IncarnationId), dateOf);
      await writeFile(file, bytes);
      await utimes(file, atime, mtime);
    }
}

function redateFrames(bytes: Buffer, incarnation: Buffer, dateOf: (record: OperationRecord) => number): void {
  for (let offset = 0; ; ) {
    const frame = decodeFrame(bytes, offset, incarnation, bytes.length);
    if (typeof frame !== "object") return;
    if (frame.type === FrameType.operation) {
      const record = decodeOperation(new Uint8Array(frame.payload));
      const payload = encodeOperation({ ...record, timeMs: dateOf(record) });
      if (payload.length !== frame.payload.length) throw new Error("the record would not fit into its place");
      encodeFrameHeader({ ...frame, payload }, incarnation).copy(bytes, offset);
      bytes.set(payload, offset + FRAME_HEADER_BYTES);
    }
    offset += FRAME_HEADER_BYTES + frame.payload.length;
  }
}
