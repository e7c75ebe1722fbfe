import { meaningOf } from "../errors/errno.js";
import { codeOf } from "./volume.js";

/** Whether the service's user lacks a right. */
export const isDenied = (error: unknown): boolean => meaningOf(codeOf(error) ?? "") === "denied";

/** Attaches the live path to a permission error, so that the message for the caller can name it. */
export function deniedAt(path: string, error: unknown): unknown {
  if (isDenied(error)) (error as { deniedPath?: string }).deniedPath ??= path;
  return error;
}

/**
 * Returns a handler for `Promise.catch` that applies `deniedAt` and rethrows. For a file below `.safefile/`, pass
 * undefined: the error is then rethrown unchanged.
 */
export const naming =
  (path: string | undefined) =>
  (error: unknown): never => {
    throw path === undefined ? error : deniedAt(path, error);
  };
