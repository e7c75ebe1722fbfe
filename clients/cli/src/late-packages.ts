/** Packages that few commands need. Each is loaded at its first use, so that the others start without it. */
import { createRequire } from "node:module";

const load = (name: string) => createRequire(import.meta.url)(name);

export const cliProgress = (): typeof import("cli-progress") => load("cli-progress");
export const jsonc = (): typeof import("jsonc-parser") => load("jsonc-parser");
