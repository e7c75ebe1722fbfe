/** The version of this software. `make version` sets it, and `make check` compares it with package.json. */
export const VERSION = "0.8.0";
