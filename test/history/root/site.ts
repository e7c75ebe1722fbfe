import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { type Cleanup, endWithParent } from "../../support/cleanup.js";
import { outputOf } from "../../support/cli.js";
import { eventually } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { type ReplicaOptions, startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { connect } from "../../support/world.js";

const SERVER = fileURLToPath(new URL("../../../services/server/main.js", import.meta.url));
const QUICK = { heartbeatMs: 200, leaseMs: 1_000, audit: "on" };

/** Runs `safefile-server` to its end. */
export async function server(...words: string[]): Promise<{ code: number; said: string }> {
  const env = { ...process.env, SAFEFILE_HEARTBEAT_MS: "200", SAFEFILE_INCARNATION_DEAD_MS: "2000" };
  const child = spawn(process.execPath, [SERVER, ...words], { env, stdio: ["ignore", "pipe", "pipe"] });
  endWithParent(child);
  const [out, errors, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "exit")]);
  return { code, said: out + errors };
}

/** Resolves when the history root has all that was acknowledged. */
export async function packed(historyRoot: string): Promise<void> {
  const nowMs = Date.now();
  await eventually(() => assert(Number(readFileSync(`${historyRoot}/packed`, "utf8")) > nowMs));
}

/** A tree, its history root and a Redis. */
export async function siteOf(cleanup: Cleanup, given: { volume?: string; historyRoot?: string } = {}) {
  const { volume = await tempVolume(cleanup), historyRoot = await tempVolume(cleanup) } = given;
  const redis = [(await startRedis({ cleanup })).url];
  const start = async (options: Partial<ReplicaOptions> = {}) => {
    const config = { ...QUICK, historyRoot, ...options.config };
    const replica = await startReplica({ cleanup, volume, redis, ...options, config });
    const run = (line: string, code = 0) => outputOf(code, line, { address: replica.address });
    return { replica, run, ...connect(cleanup, replica) };
  };
  const move = (...flags: string[]) => server("move-history", volume, "--history", historyRoot, ...flags);
  return { volume, historyRoot, start, move };
}
