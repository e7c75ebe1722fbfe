/**
 * Loads an npm package at its first use. Few commands need the packages below, so importing them statically would slow
 * the start of all other commands.
 */
import { createRequire } from "node:module";

const load = (name: string) => createRequire(import.meta.url)(name);

export const cliProgress = (): typeof import("cli-progress") => load("cli-progress");
export const jsonc = (): typeof import("jsonc-parser") => load("jsonc-parser");
