import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import type { DescMethod, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import type { Cleanup } from "../support/cleanup.js";
import { ordinaryTemp } from "../support/ordinary-user.js";
import { type Answer, ask, RawClient } from "../support/raw.js";
import { type Redis, startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

/** A caller with a token of its own. */
export class Caller {
  constructor(readonly raw: RawClient) {}

  send<M extends DescMethod>(method: M, ...requests: MessageInitShape<M["input"]>[]) {
    return this.raw.send(ask(method, ...requests)) as Promise<Answer<MessageShape<M["output"]>>>;
  }

  /** Makes a call that must succeed. Fails with the server's message. */
  async call<M extends DescMethod>(
    method: M,
    request: MessageInitShape<M["input"]>,
  ): Promise<MessageShape<M["output"]>> {
    const { code, message, messages } = await this.send(method, request);
    assert.equal(code, "OK", message);
    return messages[0] as MessageShape<M["output"]>;
  }

  /** Makes a call that must be refused. Returns the reason. */
  async refusal<M extends DescMethod>(method: M, request: MessageInitShape<M["input"]>): Promise<string> {
    const { code, info } = await this.send(method, request);
    assert.notEqual(code, "OK");
    return info?.reason ?? code;
  }
}

/** Replicas that know callers by their tokens, and decide by policies. */
export class Guarded {
  private constructor(
    private readonly cleanup: Cleanup,
    readonly volume: string,
    readonly redis: Redis,
    private readonly config: { readonly identityFile: string; readonly policyFile: string },
  ) {}

  /** `callers` has the groups of each caller, by its name. */
  static async prepare(cleanup: Cleanup, rules: string, callers: Readonly<Record<string, string[]>>): Promise<Guarded> {
    const directory = ordinaryTemp(path.join(tmpdir(), "safefile-guarded-"));
    cleanup.defer(() => rm(directory, { recursive: true }));
    const identityFile = path.join(directory, "identities.yaml");
    const policyFile = path.join(directory, "policies.cedar");
    const tokens = Object.entries(callers).map(([name, groups]) => ({ name, groups, sha256: sha256Of(name) }));
    await Promise.all([writeFile(identityFile, JSON.stringify({ tokens })), writeFile(policyFile, rules)]);
    const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
    return new Guarded(cleanup, volume, redis, { identityFile, policyFile });
  }

  /** Replaces the policy file. Replicas read it again every ten seconds. */
  write(rules: string): Promise<void> {
    return writeFile(this.config.policyFile, rules);
  }

  /** Replaces the tokens. Each is its name, and has the further fields that are given for it. */
  writeTokens(callers: Readonly<Record<string, object>>): Promise<void> {
    const tokens = Object.entries(callers).map(([name, fields]) => ({ name, sha256: sha256Of(name), ...fields }));
    return writeFile(this.config.identityFile, JSON.stringify({ tokens }));
  }

  start(more: Readonly<Record<string, unknown>> = {}, main?: string): Promise<Replica> {
    const { cleanup, volume, redis, config } = this;
    return startReplica({ cleanup, volume, redis: [redis.url], config: { ...config, ...more }, main });
  }

  /** The caller with this name. Without one, it sends no token. */
  as({ address }: Replica, name?: string): Caller {
    const raw = this.cleanup.closing(new RawClient(address, name));
    return new Caller(raw);
  }
}

/** The token of a caller is its name. */
const sha256Of = (token: string): string => createHash("sha256").update(token).digest("hex");
