import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type IncarnationId, incarnationBytes, operationId } from "../../services/model/operation.js";
import { encodeFrameHeader, FrameType } from "../../services/storage/journal/frame.js";
import { segmentName } from "../../services/storage/journal/position.js";
import { JournalCorruptError, JournalReader } from "../../services/storage/journal/reader.js";
import { encodeOperation } from "../../services/storage/journal/record.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { sampleRecord } from "../storage/journal/sample.js";
import { tempVolume } from "../support/volume.js";
import { type FuzzTarget, mutated } from "./target.js";

const ID = "01ARZ3NDEKTSV4RRFFQ69G5FA1" as IncarnationId;
const RECORD_BYTES_MAX = 65_536;

/**
 * Reads changed segments in each mode. A frame that is read is one that was written, and they keep their order (I9).
 */
export const journalTarget: FuzzTarget = async (cleanup) => {
  const root = await tempVolume(cleanup);
  const volume = cleanup.closing(await PosixVolume.open(root, "local", assert.ifError));
  const file = `${root}/.safefile/${segmentName(ID, 1)}`;
  mkdirSync(path.dirname(file), { recursive: true });
  const payloads = [0, 10, 700, 0, 50, 3].map((sizeBytes, at) =>
    encodeOperation(sampleRecord(operationId(ID, at + 1), "request", sizeBytes)),
  );
  const frames = payloads.flatMap((payload, at) => {
    // Two records share each flush.
    const frame = { type: FrameType.operation, sequence: at + 1, durableSequence: at - (at % 2), payload };
    return [encodeFrameHeader(frame, incarnationBytes(ID)), payload];
  });
  const sound = Buffer.concat([...frames, Buffer.alloc(200)]);
  return async (rng) => {
    writeFileSync(file, mutated(rng, sound));
    const mode = rng.of(["strict", "following", "salvaging"] as const);
    const reader = new JournalReader(volume, ID, RECORD_BYTES_MAX, mode, { windowBytes: rng.of([64, 512, 8192]) });
    let last = 0;
    try {
      for await (const read of reader.readOn())
        for (const { sequence, payload } of read) {
          assert(mode === "salvaging" ? sequence > last : sequence === last + 1, `${sequence} follows ${last}`);
          assert(Buffer.from(payload).equals(payloads[sequence - 1] as Uint8Array), `record ${sequence} differs`);
          last = sequence;
        }
      return "taken";
    } catch (error) {
      if (!(error instanceof JournalCorruptError)) throw error;
      return "refused";
    }
  };
};
