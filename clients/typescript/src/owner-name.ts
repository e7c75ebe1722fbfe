import { hostname } from "node:os";
import { basename } from "node:path";

/** Program name and host name are cut to this, so that both and a pid fit the service's limit of 128 characters. */
const PART_LENGTH_MAX = 56;

const shortened = (text: string): string => text.slice(0, PART_LENGTH_MAX).replace(/[\p{Cc}\p{Cs}]/gu, "?");

/** The default name of a lock's holder: `PROGRAM@HOST:PID`. */
export const ownerName = (): string =>
  `${shortened(basename(process.argv[1] ?? process.argv0))}@${shortened(hostname())}:${process.pid}`;
