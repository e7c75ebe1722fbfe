import assert from "node:assert/strict";
import test from "node:test";
import { Chain } from "./chain.js";

test("an entry loses the bits of those whom only the source's directories keep out", () => {
  for (const [source, target, type, mode, expected] of [
    [0o755, 0o755, "file", 0o644, 0o644],
    [0o755, 0o700, "file", 0o644, 0o644],
    [0o711, 0o755, "file", 0o644, 0o644],
    [0o700, 0o755, "file", 0o644, 0o600],
    [0o700, 0o711, "file", 0o755, 0o700],
    [0o700, 0o755, "file", 0o711, 0o711],
    [0o700, 0o755, "directory", 0o711, 0o700],
    [0o750, 0o755, "file", 0o664, 0o660],
    [0o750, 0o755, "file", 0o640, 0o640],
    [0o700, 0o750, "file", 0o644, 0o600],
    [0o700, 0o750, "file", 0o604, 0o600],
    [0o700, undefined, "directory", 0o755, 0o700],
  ] as const) {
    const chain = Chain.OPEN.into(source, target);
    const about = [source, target, mode].map((each) => each?.toString(8)).join(" ");
    assert.equal(chain.narrowed(mode, type), expected, about);
    assert.equal(chain.into(0o755, 0o755).narrowed(mode, type), expected, `one level down: ${about}`);
    assert.equal(chain.into(0o755, 0o700).narrowed(mode, type), mode, `in a closed directory: ${about}`);
  }
});
