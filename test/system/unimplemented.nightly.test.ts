import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import type { DescMethod } from "@bufbuild/protobuf";
import { SERVICES } from "../../services/api/grpc/services.js";
import { Cleanup } from "../support/cleanup.js";
import type { Answer } from "../support/raw.js";
import { startWorld, stateOf, type World } from "../support/world.js";

const root = new URL("../../../", import.meta.url);
const METHODS: readonly DescMethod[] = SERVICES.flatMap((service): readonly DescMethod[] => service.methods);

/** The RPCs that proto/implemented.txt lists, one per line, as `safefile.v1.Service.Method`. */
const implemented = new Set(
  readFileSync(new URL("proto/implemented.txt", root), "utf8")
    .split("\n")
    .filter((line) => METHODS.some((method) => line === fullName(method))),
);

const cleanup = Cleanup.of({ after });
let world: World;
const answers = new Map<string, Answer>();

before(async () => {
  world = await startWorld(cleanup);
  const before = await stateOf(world.volume);
  // Every server method can parse an empty message, and none can do harm with it.
  for (const method of METHODS) {
    // A watch never ends by itself.
    const limit = method.name.startsWith("Watch") ? { deadlineMs: 2_000 } : {};
    answers.set(fullName(method), await world.raw.send({ method, frames: [new Uint8Array()] }, limit));
  }
  assert.deepEqual(await stateOf(world.volume), before);
});

function fullName(method: DescMethod): string {
  return `${method.parent.typeName}.${method.name}`;
}

test("proto/implemented.txt names only existing RPCs", () => {
  assert.ok(implemented.has("safefile.v1.FileOpsService.WriteFile"));
  const listed = readFileSync(new URL("proto/implemented.txt", root), "utf8").match(/^\S+Service\.\w+$/gm);
  assert.deepEqual(listed, [...implemented]);
});

for (const method of METHODS) {
  const name = fullName(method);
  if (implemented.has(name)) {
    test(`${method.name} is implemented`, () => {
      const { code, message } = answers.get(name)!;
      assert.ok(!["UNIMPLEMENTED", "INTERNAL", "UNKNOWN"].includes(code), `${code}: ${message}`);
    });
  } else {
    test(`${method.name} answers UNIMPLEMENTED`, () => {
      const { code, info, message, messages } = answers.get(name)!;
      assert.deepEqual(
        { code, reason: info?.reason, domain: info?.domain, outcome: info?.metadata.outcome, messages },
        {
          code: "UNIMPLEMENTED",
          reason: "NOT_IMPLEMENTED",
          domain: "safefile",
          outcome: "NOT_COMMITTED",
          messages: [],
        },
      );
      assert.ok(message.includes(method.name), message);
    });
  }
}

test("every RPC of the protos is listed as implemented, and none answers UNIMPLEMENTED", () => {
  assert.deepEqual([...implemented].sort(), METHODS.map(fullName).sort());
  assert.deepEqual(
    [...answers].filter(([, { code }]) => code === "UNIMPLEMENTED"),
    [],
  );
});
