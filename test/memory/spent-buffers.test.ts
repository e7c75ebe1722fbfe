import assert from "node:assert/strict";
import { test } from "node:test";
import { nextMessage } from "../../services/api/grpc/next-message.js";
import { readChunks } from "../../services/integrity/verify/scope.js";
import { openStore } from "../../services/mirror/stores/open-store.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { pack } from "../history/kept.js";
import { noise } from "../history/packs/fixture.js";
import { chunksOf } from "../mirror/store-contract.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { World } from "../support/core.js";

const MIB = 2 ** 20;
const BYTES = noise(1, 9 * MIB);

test("I14: each source of chunks has the spent ones collected, whatever its consumer does", async (t) => {
  const core = await (await World.start(t)).core();
  await core.write("file", BYTES).then(() => pack(core));
  const content = (await core.revisions.find("file" as FilePath, 1)).content!;
  await using live = await core.volume.locate("file" as FilePath);
  const mirror = await openStore(`file://${await tempDir(Cleanup.of(t))}`);
  await mirror.put("packs/file", chunksOf(BYTES));
  async function* received() {
    const message = { part: { case: "chunk", value: { data: BYTES.subarray(0, MIB) } } };
    for (let at = 0; at < 9; at++) yield await nextMessage({ next: async () => ({ value: message }) }, 60_000);
  }
  const sources = {
    "a file": readChunks(core.volume, live),
    "a pack": core.store.read(content),
    "the mirror": mirror.get("packs/file"),
    "a call": received(),
  };
  const { gc } = globalThis;
  t.after(() => Object.assign(globalThis, { gc }));
  for (const [name, chunks] of Object.entries(sources)) {
    let collections = 0;
    Object.assign(globalThis, { gc: () => collections++ });
    for await (const _chunk of chunks);
    assert(collections >= 2, `${name}: ${collections} collections`);
  }
});
