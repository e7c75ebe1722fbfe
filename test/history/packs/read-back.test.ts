import assert from "node:assert/strict";
import { test } from "node:test";
import { ulid } from "ulid";
import { BLOCK_HEADER_BYTES, BlockKind, type Sealed } from "../../../services/history/packs/block.js";
import { Packs } from "../../../services/history/packs/packs.js";
import { inline, type Work } from "../../../services/history/packs/work.js";
import { PackWriter } from "../../../services/history/packs/writer.js";
import { type IncarnationId, NO_OPERATION, operationId } from "../../../services/model/operation.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { digested, noise, packFixture, recordOf } from "./fixture.js";

test("I4: a new pack is refused if a block of revisions does not read back, although it has parity", async (t) => {
  const { volume } = await packFixture(t);
  let isSpoiled = false;
  const work: Work = async (name, ...values) => {
    const result = await inline(name, ...values);
    if (name === "sealRun" && !isSpoiled) {
      const [{ stored }] = result as [Sealed];
      assert.equal(stored[12], BlockKind.revisions);
      stored[BLOCK_HEADER_BYTES]! ^= 1;
      isSpoiled = true;
    }
    return result;
  };
  const volumeId = ulid() as IncarnationId;
  const operation = operationId(volumeId, 1);
  const options = { name: `1.${operation}`, volumeId, operation, level: 3, hasParity: true };
  await using writer = await PackWriter.create(new Packs(volume, { work }), options);
  // So many that the table goes to `work`, and is not sealed on the event loop.
  for (let at = 0; at < 500; at++) {
    const bytes = noise(at, 10);
    const path = `file-${at}` as FilePath;
    const body = await writer.addContent(digested(bytes), () => [bytes]);
    const changes = [{ record: recordOf(path, 1, digested(bytes)), body, externalBody: [] }];
    await writer.addPath({
      path,
      ranges: [{ first: 1, last: 1, firstTimeMs: 1, baseOperation: NO_OPERATION }],
      changes,
    });
  }
  await assert.rejects(writer.finish(), /a block of revisions does not match its digest/);
});
