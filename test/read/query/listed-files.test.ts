import assert from "node:assert/strict";
import { appendFile } from "node:fs/promises";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import type { LiveName, Stat } from "../../../services/volume/volume.js";
import { retire } from "../../history/cold/fixture.js";
import { ioError, type Tamper, toWrite, World } from "../../support/core.js";

const PATHS = Array.from({ length: 20 }, (_, at) => `d/${10 + at}` as FilePath);

for (const volumeKind of ["local", "network"] as const)
  test(`a repeated listing on a ${volumeKind} volume reads only what has changed, and misses nothing`, async (t) => {
    const world = await World.start(t);
    const requests: string[] = [];
    /** A client's cache of attributes, which only a refresh renews. */
    const cached = new Map<string, Stat | undefined>();
    const tamper: Tamper = {
      list: (real, name) => real.list(name).finally(() => requests.push(name.at)),
      isThere: (real, name) => real.isThere(name).finally(() => requests.push(name.at)),
      openFollowed: (real, name) => real.openFollowed(name).finally(() => requests.push(name.at)),
      refresh: async (_, path) => void cached.delete(path),
      stat: async (real, name) => {
        const { path } = name as LiveName;
        if (!path || volumeKind === "local") return real.stat(name);
        if (!cached.has(path)) cached.set(path, await real.stat(name));
        return cached.get(path);
      },
    };
    let beforeCommit = async (): Promise<unknown> => undefined;
    const rename: Tamper["rename"] = async (real, from, to) => {
      if ("path" in to) await beforeCommit();
      await real.rename(from, to);
    };
    const writer = await world.core({ config: { volumeKind }, tamper: { rename } });
    const reader = await world.core({ config: { volumeKind }, tamper });
    const headAt = t.mock.method(reader.heads, "headAt").mock;
    const expected = PATHS.map(() => 1);
    const page = () => reader.listing.page("d" as FilePath, { recursive: false, after: new Uint8Array(), count: 100 });
    /** Returns the paths whose records were needed. */
    const list = async (): Promise<string[]> => {
      requests.length = 0;
      headAt.resetCalls();
      const { files } = await page();
      assert.deepEqual(
        files.map(({ revision }) => revision),
        expected,
      );
      return [...new Set(headAt.calls.map(({ arguments: [path] }) => path))];
    };
    const assertFromMemory = async (): Promise<void> => {
      await writer.batons.kept.passAllOn();
      await list();
      await list();
      assert.deepEqual(await list(), []);
      assert.ok(requests.length <= 6, requests.join("\n"));
    };

    await writer.changeAll(PATHS.map((path) => toWrite(path, "1")));
    await assertFromMemory();
    await writer.write("elsewhere", "1");
    await writer.write("d/10", "2");
    expected[0] = 2;
    assert.deepEqual(await list(), ["d/10"]);

    // A listing between a record and its commit must not remember the old revision.
    const between = t.mock.fn(list);
    beforeCommit = between;
    await writer.write("d/11", "2");
    assert.equal(between.mock.callCount(), 1);
    beforeCommit = async () => undefined;
    expected[1] = 2;
    await list();

    // This record leaves the journal before the reader has seen it.
    await writer.write("d/12", "2");
    expected[2] = 2;
    await writer.batons.kept.passAllOn();
    await retire(writer, reader);
    await assertFromMemory();

    await appendFile(`${world.root}/d/13`, "by another program");
    cached.clear();
    expected[3] = 0;
    assert.deepEqual(await list(), ["d/13"]);

    // Nor may it remember a write of the same bytes, which then fails.
    beforeCommit = async () => {
      await page();
      await page();
      throw ioError("EIO");
    };
    await assert.rejects(writer.write("d/13", "1by another program"));
    await list();
  });
