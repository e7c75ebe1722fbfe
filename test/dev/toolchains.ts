import { ALL_REQUIRED, languages } from "../conformance/languages.js";

/** The flags of clients/go/dev.sh, so that both use one build cache. */
export const GO = { GOTOOLCHAIN: "local", GOFLAGS: "-trimpath '-gcflags=all=-dwarf=false -N -l' -buildvcs=false" };

const known = languages();
/** The options of a test that needs the toolchains of these clients. */
export const needs = (...names: string[]) => ({
  skip: !ALL_REQUIRED && known.find(({ name, missing }) => names.includes(name) && missing)?.missing,
  timeout: 600_000,
});
