import { meaningOf } from "../errors/errno.js";
import { codeOf } from "./volume.js";

/** Whether the service's user lacks a right. */
export const isDenied = (error: unknown): boolean => meaningOf(codeOf(error) ?? "") === "denied";

/** Notes in a refusal for a missing right which live path it is about, so that the caller's error can name that. */
export function deniedAt(path: string, error: unknown): unknown {
  if (isDenied(error)) (error as { deniedPath?: string }).deniedPath ??= path;
  return error;
}

/** `deniedAt`, for `Promise.catch`. A control name has no path. */
export const naming =
  (path: string | undefined) =>
  (error: unknown): never => {
    throw path === undefined ? error : deniedAt(path, error);
  };
