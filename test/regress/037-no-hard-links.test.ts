import assert from "node:assert/strict";
import { test } from "node:test";
import { FormatError, openFormat } from "../../services/storage/protocol/format.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { Cleanup } from "../support/cleanup.js";
import { ioError, tampered } from "../support/core.js";
import { tempVolume } from "../support/volume.js";

test("a file system without hard links is refused as a volume, with the reason", async (t) => {
  const cleanup = Cleanup.of(t);
  const real = cleanup.closing(await PosixVolume.open(await tempVolume(cleanup), "local", assert.ifError));
  for (const code of ["ENOTSUP", "EPERM"])
    await assert.rejects(
      openFormat(tampered(real, { link: () => Promise.reject(ioError(code)) })),
      (error) => error instanceof FormatError && /no hard links/.test(error.message),
    );
});
