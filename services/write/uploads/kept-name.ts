import { createHash } from "node:crypto";
import { isOperationId, type OperationId } from "../../model/operation.js";

/**
 * Names the file below `uploads/` with the bytes of an upload that can be resumed. Each stream that resumes makes a new
 * file. So an old stream that is still running never writes into the file with which the new one continues.
 */
export interface KeptName {
  /** A hash of volume, path and upload_id. */
  readonly key: string;
  /**
   * Orders the streams of one upload. A new stream takes the highest existing generation plus one, and the highest
   * wins.
   */
  readonly generation: number;
  /** The stream's operation id, which is unique. It decides between two streams that chose the same generation. */
  readonly operation: OperationId;
}

/**
 * The generations of a *one-shot* upload, whose source can be read only once, begin above this number.
 */
export const ONE_SHOT_GENERATION = 500_000_000;
export const isOneShot = ({ generation }: KeptName): boolean => generation > ONE_SHOT_GENERATION;

const KEPT = /^r-([0-9a-f]{40})\.([1-9][0-9]{0,8})\.([0-9A-Z]+\.[0-9]+)$/;
const STATE = /\.state(\.new|\.idle)?$/;

/** Hashes the identity of an upload to 160 bits, so that no two uploads share a key. */
export const keptKey = (volume: string, path: string, uploadId: string): string =>
  createHash("sha256")
    .update(JSON.stringify([volume, path, uploadId]))
    .digest("hex")
    .slice(0, 40);

/** The file's name below `uploads/`. The prefix `r-` marks uploads that outlive their replica. */
export const keptLeaf = ({ key, generation, operation }: KeptName): string => `r-${key}.${generation}.${operation}`;

/**
 * The name of the state file, which records how many bytes are durable. It is written as `stateDraftLeaf` and then
 * renamed.
 */
export const stateLeaf = (name: KeptName): string => `${keptLeaf(name)}.state`;
export const stateDraftLeaf = (name: KeptName): string => `${stateLeaf(name)}.new`;
/**
 * A second name of the state file, which tells other replicas that the stream has ended. A link needs no free space.
 */
export const idleLeaf = (name: KeptName): string => `${stateLeaf(name)}.idle`;

export function parseKept(leaf: string): KeptName | undefined {
  const [, key, generation, operation] = KEPT.exec(leaf) ?? [];
  if (!key || !operation || !isOperationId(operation)) return undefined;
  return { key, generation: Number(generation), operation };
}

/** Parses any name of a state file, and returns the name of the data file that it describes. */
export const parseState = (leaf: string): KeptName | undefined =>
  STATE.test(leaf) ? parseKept(leaf.replace(STATE, "")) : undefined;

export function outranks(left: KeptName, right: KeptName): boolean {
  if (left.generation !== right.generation) return left.generation > right.generation;
  return left.operation > right.operation;
}
