import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { constants } from "node:os";
import { test } from "node:test";
import { errnoError, errnoName, meaningOf, SafeOperationError } from "../../services/errors/index.js";
import { toClientError, volumeError } from "../../services/storage/protocol/client-error.js";

/** The error that Node makes when libuv does not know the errno of a failed call. */
const unnamed = (number: number): Error => {
  const code = `Unknown system error -${number}`;
  return Object.assign(new Error(`${code}: ${code}, write`), { code, errno: -number, syscall: "write" });
};

/** 41 and 58 are second names of other numbers. */
const NUMBERS = Array.from({ length: 133 }, (_, at) => at + 1).filter((number) => number !== 41 && number !== 58);

test("every errno of Linux has a name and a meaning, and none is INTERNAL", () => {
  for (const number of NUMBERS) {
    const name = errnoName(`Unknown system error -${number}`);
    assert.match(name, /^E[A-Z0-9]+$/, `${number}`);
    for (const failure of [unnamed(number), Object.assign(new Error(`${name}: it failed, rename`), { code: name })]) {
      const error = toClientError(failure);
      assert(error instanceof SafeOperationError);
      assert.notEqual(error.reason, "INTERNAL", name);
      assert.equal(error.outcome, "NOT_COMMITTED", name);
      assert.match(error.message, /Nothing was changed/, name);
      if (name !== "EROFS") assert.equal(error.metadata.errno, name);
    }
  }
});

test("errno names and numbers agree with Node and with the kernel's headers", () => {
  const known = Object.entries(constants.errno).filter(([name]) => !["EWOULDBLOCK", "ENOTSUP"].includes(name));
  for (const [name, number] of known) assert.equal(errnoName(`Unknown system error -${number}`), name);
  for (const header of ["errno-base.h", "errno.h"].map((name) => `/usr/include/asm-generic/${name}`)) {
    if (!existsSync(header)) continue;
    for (const [, name, number] of readFileSync(header, "utf8").matchAll(/^#define\s+(E\w+)\s+(\d+)/gm))
      assert.equal(errnoName(`Unknown system error -${number}`), name);
  }
  assert.equal(meaningOf("ENOTSUP"), "unsupported");
  assert.equal(meaningOf("Unknown system error -4095"), "unsupported", "one of a later kernel");
});

test("the error for a caller says what is in the way, and whether another attempt may help", () => {
  const expected = {
    EACCES: ["PERMISSION_DENIED", "PERMISSION_DENIED"],
    EPERM: ["PERMISSION_DENIED", "PERMISSION_DENIED"],
    ENOKEY: ["PERMISSION_DENIED", "PERMISSION_DENIED"],
    EBUSY: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    ETXTBSY: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    ESTALE: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    ENOTCONN: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    EHOSTDOWN: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    ETIMEDOUT: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    ECONNRESET: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    EMFILE: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    ENFILE: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    ENOMEM: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    EIO: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    EUCLEAN: ["VOLUME_UNAVAILABLE", "UNAVAILABLE"],
    EXDEV: ["PATH_INVALID", "INVALID_ARGUMENT"],
    ENAMETOOLONG: ["PATH_INVALID", "INVALID_ARGUMENT"],
    EMLINK: ["LIMIT_EXCEEDED", "INVALID_ARGUMENT"],
    EFBIG: ["LIMIT_EXCEEDED", "INVALID_ARGUMENT"],
    ENOSPC: ["VOLUME_FULL", "RESOURCE_EXHAUSTED"],
    EDQUOT: ["VOLUME_FULL", "RESOURCE_EXHAUSTED"],
    EROFS: ["VOLUME_READ_ONLY", "FAILED_PRECONDITION"],
  };
  for (const [name, wanted] of Object.entries(expected)) {
    const error = errnoError(name, undefined);
    assert.deepEqual([error?.reason, error?.status], wanted, name);
  }
});

test("an error of a socket is no error of the volume, and a broken assumption stays INTERNAL", () => {
  const refused = { code: "ECONNREFUSED", syscall: "connect" };
  assert.equal(volumeError(Object.assign(new Error("connect ECONNREFUSED 127.0.0.1:6379"), refused)), undefined);
  assert.equal(
    (toClientError(new assert.AssertionError({ message: "broken" })) as SafeOperationError).reason,
    "INTERNAL",
  );
});
