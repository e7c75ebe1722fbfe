import assert from "node:assert/strict";
import { chmodSync } from "node:fs";
import { test } from "node:test";
import { VisibleListing } from "../../services/api/file-ops/visible-listing.js";
import type { Rights } from "../../services/api/grpc/rights.js";
import { Listing } from "../../services/read/query/listing.js";
import { World } from "../support/core.js";

test("a caller under a policy learns once of each unreadable directory that it may read, on pages of any size", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  for (const name of ["a/f", "hidden/f", "shut/f", "z"]) await core.write(name, "text");
  for (const name of ["hidden", "shut"]) {
    chmodSync(`${world.root}/${name}`, 0);
    world.cleanup.defer(() => chmodSync(`${world.root}/${name}`, 0o700));
  }
  const rights = { mayRead: (path: string) => path !== "hidden", mayReadIn: () => true } as unknown as Rights;
  const listing = new VisibleListing(new Listing(core.volume, core.files, 100), core.files, rights, true);
  for (const count of [1, 2, 3, 4, 100]) {
    const [paths, unreadable]: [string[], string[]] = [[], []];
    for (let after: Uint8Array | undefined = new Uint8Array(); after; ) {
      const page = await listing.page("", { after, count });
      paths.push(...page.files.map(({ path }) => path));
      unreadable.push(...page.leftOut.map(({ name }) => String(Buffer.from(name))));
      after = page.next;
    }
    assert.deepEqual([paths, unreadable], [["a", "a/f", "shut", "z"], ["shut"]], `pages of ${count}`);
  }
});
