import assert from "node:assert/strict";
import type { DescMethod, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { RevisionKind } from "#gen/common_pb.js";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { ask } from "../support/raw.js";
import { stateOf, type World } from "../support/world.js";

/** Short forms of calls to a world's replica. */
export class ShortCalls {
  constructor(private readonly world: () => World) {}

  /** Makes a call that must succeed. Fails with the server's message. */
  call = async <M extends DescMethod>(method: M, request: MessageInitShape<M["input"]>) => {
    const { code, message, messages } = await this.world().raw.send(ask(method, request));
    assert.equal(code, "OK", message);
    return messages[0] as MessageShape<M["output"]>;
  };

  /** Makes a call that must be refused without any change to the volume. Returns the reason. */
  refusal = async <M extends DescMethod>(method: M, request: MessageInitShape<M["input"]>): Promise<string> => {
    const { raw, volume } = this.world();
    const before = await stateOf(volume);
    const { code, info } = await raw.send(ask(method, request));
    assert.notEqual(code, "OK");
    assert.equal(info?.metadata.outcome, "NOT_COMMITTED");
    assert.deepEqual(await stateOf(volume), before, "a refused change left something");
    return info?.reason ?? "";
  };

  /** The number, kind and size of each revision, newest first. */
  history = async (name: string): Promise<string[]> => {
    const { revisions } = await this.call(RecoveryService.method.listRevisions, { path: name });
    return revisions.map(({ revision, kind, sizeBytes }) => `${revision} ${RevisionKind[kind]} ${sizeBytes}`);
  };
}
