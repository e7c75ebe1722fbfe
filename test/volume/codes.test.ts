import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { getSystemErrorName } from "node:util";
import { succeeded, unless } from "../../services/volume/volume.js";

for (const name of ["ENOENT", "ESTALE", "EDQUOT"] as const)
  test(`a call that expects ${name} knows it by the code that Node gives it`, async () => {
    const error = Object.assign(new Error(name), { code: getSystemErrorName(-constants.errno[name]) });
    assert.equal(await unless([name], Promise.reject(error)), undefined);
    assert.equal(await succeeded(Promise.reject(error), [name]), false);
    await assert.rejects(unless(["EIO"], Promise.reject(error)), error);
  });
