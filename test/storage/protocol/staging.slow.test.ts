import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { test } from "node:test";
import type { OperationId } from "../../../services/model/operation.js";
import { Resolver } from "../../../services/storage/protocol/resolver.js";
import { ioError, refusal, type Tamper, World } from "../../support/core.js";

const config = { volumeKind: "network" } as const;

test("I3: replicas with flat and with spread staging fence each other", async (t) => {
  const world = await World.start(t);
  const tamper: Tamper = {};
  const flat = await world.core({ tamper });
  const spread = await world.core({ config, tamper });
  await flat.write("f", "first");
  for (const [owner, rival, place] of [
    [flat, spread, /staging\/\w{26}\/[^/]+$/],
    [spread, flat, /staging\/\w{26}\/\d+\/[^/]+$/],
  ] as const) {
    const seen: unknown[] = [];
    tamper.rename = async (real, source, target) => {
      if (target.at.endsWith("/f")) {
        const operation = source.at.split("/").at(-1) as OperationId;
        const resolver = new Resolver(rival.volume, rival.journals);
        seen.push(place.test(source.at), await resolver.hasCommitted(operation), await resolver.fence(operation));
      }
      await real.rename(source, target);
    };
    assert.equal((await refusal(owner.write("f", "fenced"))).reason, "LOCK_FENCED");
    assert.deepEqual(seen, [true, false, "STOPPED"]);
  }
});

test("I7: a replica learns that it is dead from the first directory that a survivor removes", async (t) => {
  const world = await World.start(t);
  let removed = 0;
  const tamper: Tamper = {
    removeDirectory: (real, name) => (++removed === 2 ? Promise.reject(ioError("EIO")) : real.removeDirectory(name)),
  };
  const slow = await world.core({ config });
  const survivor = await world.core({ config, tamper });
  assert(await slow.incarnation.beat());
  await assert.rejects(survivor.survivor.end(slow.incarnation.id), { code: "EIO" });
  assert(!(await slow.incarnation.beat()));
  await survivor.survivor.end(slow.incarnation.id);
  assert.deepEqual(await readdir(`${world.root}/.safefile/staging`), [survivor.incarnation.id]);
});
