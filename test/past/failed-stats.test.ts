import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../services/model/paths/path.js";
import { MovedDirectories } from "../../services/past/moved-directories.js";
import { logsAmong, logsOf } from "../../services/restore/database-logs.js";
import { ioError, World } from "../support/core.js";

test("a stat that fails proves neither that a directory has stayed, nor that a database has no log", async (t) => {
  let isFailing = false;
  const unlessFailing = <T>(call: () => Promise<T>) => (isFailing ? Promise.reject(ioError("EIO")) : call());
  const { volume, files, write } = await (await World.start(t)).core({
    tamper: {
      peek: (real, path) => unlessFailing(() => real.peek(path)),
      survey: (real, ...rest) => unlessFailing(() => real.survey!(...rest)),
    },
  });
  const path = "d/db" as FilePath;
  await write(path, "rows");
  assert.equal(await new MovedDirectories(volume, 0).above("gone/below/file" as FilePath), undefined);
  assert.deepEqual(await logsAmong(files, logsOf(path)), []);
  isFailing = true;
  await assert.rejects(new MovedDirectories(volume, 0).above(path), { code: "EIO" });
  assert.match((await logsAmong(files, logsOf(path)))[0]!.warning, /d\/db-wal could not be examined/);
  isFailing = false;
});
