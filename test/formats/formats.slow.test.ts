import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { upTo } from "../history/kept.js";
import { Cleanup } from "../support/cleanup.js";
import { startReplica } from "../support/replica.js";
import { connect } from "../support/world.js";
import { CONTENTS, LOG, SHARED_LOG } from "./contents.js";
import { assertExactTrees } from "./exact-trees.js";
import { unpacked } from "./unpacked.js";

const WITH_FEATURES = ["3-exact-trees", "3-path-order", "3-history-root", "3-lean-commits", "3-external-deltas"];

/** A journal has the other program's last line, and neither it nor an object has the older lines. So it is a delta. */
function assertExternalDelta(volume: string): void {
  const journals = Buffer.concat(globSync(`${volume}/.safefile/journal/*/*`).map((name) => readFileSync(name)));
  assert(journals.includes(SHARED_LOG.parts[3]!) && !journals.includes("an entry\n"));
  assert.deepEqual(globSync(`${volume}/.safefile/objects/*/*`), []);
}

for (const name of ["1", "1-spread-staging", "2", "3", ...WITH_FEATURES])
  for (const volumeKind of ["local", "network"])
    test(`a volume of format ${name} opens whole as a ${volumeKind} volume, and keeps its format`, async (t) => {
      const site = await unpacked(Cleanup.of(t), name);
      const historyRoot = name === "3-history-root" ? `${site.volume}/history` : undefined;
      if (historyRoot) site.volume += "/tree";
      const format = () => readFile(path.join(site.volume, ".safefile/format"), "utf8");
      const before = await format();
      const hasSharedLog = name === "3-external-deltas";
      if (hasSharedLog) assertExternalDelta(site.volume);
      const { client } = connect(
        site.cleanup,
        await startReplica({ ...site, config: { volumeKind, historyRoot, leaseMs: 1_000 } }),
      );
      for (const [file, texts] of Object.entries(CONTENTS)) {
        await client.append(file, Buffer.from("more\n"));
        assert.equal(await readFile(path.join(site.volume, file), "utf8"), `${texts.at(-1) ?? ""}more\n`);
        for (const [at, text] of texts.entries())
          if (text) assert.equal(Buffer.from((await client.readRevision(file, at + 1)).bytes).toString(), text);
      }
      for (const log of name.startsWith("3") ? [LOG, ...(hasSharedLog ? [SHARED_LOG] : [])] : [])
        for (const revision of upTo(log.parts.length)) {
          const { bytes } = await client.readRevision(log.path, revision);
          assert.equal(Buffer.from(bytes).toString(), log.parts.slice(0, revision).join(""));
        }
      if (name.startsWith("3-")) await assertExactTrees(client, site.volume, "restored");
      assert.equal(await format(), before);
    });
