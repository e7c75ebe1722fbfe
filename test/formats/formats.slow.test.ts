import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { test } from "node:test";
import { upTo } from "../history/kept.js";
import { Cleanup } from "../support/cleanup.js";
import { startReplica } from "../support/replica.js";
import { connect } from "../support/world.js";
import { CONTENTS, LOG } from "./contents.js";
import { assertExactTrees } from "./exact-trees.js";
import { unpacked } from "./unpacked.js";

const WITH_FEATURES = ["3-exact-trees", "3-path-order", "3-history-root", "3-lean-commits"];

for (const name of ["1", "1-spread-staging", "2", "3", ...WITH_FEATURES])
  for (const volumeKind of ["local", "network"])
    test(`a volume of format ${name} opens whole as a ${volumeKind} volume, and keeps its format`, async (t) => {
      const site = await unpacked(Cleanup.of(t), name);
      const historyRoot = name === "3-history-root" ? `${site.volume}/history` : undefined;
      if (historyRoot) site.volume += "/tree";
      const format = () => readFile(path.join(site.volume, ".safefile/format"), "utf8");
      const before = await format();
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
      for (const revision of name.startsWith("3") ? upTo(LOG.parts.length) : []) {
        const { bytes } = await client.readRevision(LOG.path, revision);
        assert.equal(Buffer.from(bytes).toString(), LOG.parts.slice(0, revision).join(""));
      }
      if (name.startsWith("3-")) await assertExactTrees(client, site.volume, "restored");
      assert.equal(await format(), before);
    });
