import { spawnSync } from "node:child_process";
import path from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/** A client: the commands that build and run it, and whether this machine has the toolchain. */
export interface Language {
  readonly name: string;
  /** Why the client cannot run here. Undefined when it can. */
  readonly missing: string | undefined;
  readonly cwd: string;
  readonly driver: readonly string[];
  /** Builds the driver and the example. */
  readonly build: readonly string[] | undefined;
  readonly test: readonly string[] | undefined;
  readonly check: readonly string[] | undefined;
  readonly example: readonly string[] | undefined;
}

/** Test files that run at the same time build the same client. A lock on its script makes them take turns. */
const inTurn = (command: readonly string[]): string[] => ["flock", "--close", command[1]!, ...command];

/** A client whose folder has the script `dev.sh` for all tasks. */
function other(folder: string, name = folder, driver = "driver"): Language {
  const cwd = path.join(ROOT, "clients", folder);
  const script = path.join(cwd, "dev.sh");
  const dev = (verb: string) => ["bash", script, verb];
  const { status, stdout } = spawnSync("bash", [script, "toolchain"], { encoding: "utf8" });
  return {
    name,
    missing: status === 0 ? undefined : stdout.trim() || "its toolchain is not here",
    cwd,
    driver: dev(driver),
    build: inTurn(dev("build")),
    test: name === folder ? dev("test") : undefined,
    check: name === folder ? dev("check") : undefined,
    example: name === folder ? dev("example") : undefined,
  };
}

/** The TypeScript client, whose driver and example are compiled with everything else. */
function typescript(): Language {
  const built = (file: string) => [process.execPath, fileURLToPath(new URL(file, import.meta.url))];
  return {
    name: "typescript",
    missing: undefined,
    cwd: ROOT,
    driver: built("./typescript/main.js"),
    build: undefined,
    test: undefined,
    check: undefined,
    example: built("../../clients/typescript/example/main.js"),
  };
}

/**
 * The TypeScript client on the lowest Node that its package.json allows, with its own tests and those of the command.
 */
function typescriptLowest(): Language {
  const script = ["bash", path.join(ROOT, "scripts/lowest-node.sh")];
  const { driver, example, ...rest } = typescript();
  const platform = `${process.platform}-${process.arch}`;
  return {
    ...rest,
    name: "typescript-lowest",
    missing: platform === "linux-x64" ? undefined : `old versions of Node for ${platform} are not in the npm registry`,
    build: inTurn([...script, "install"]),
    driver: [...script, "run", ...driver.slice(1)],
    example: [...script, "run", ...example!.slice(1)],
    test: [...script, "test"],
  };
}

export const ALL = ["typescript", "typescript-lowest", "go", "python", "python-aio", "java", "rust"] as const;

/** The languages named in $SAFEFILE_TEST_LANGUAGES. Default: all. */
export function languages(names = process.env.SAFEFILE_TEST_LANGUAGES): readonly Language[] {
  const wanted = names?.split(",");
  return ALL.filter((name) => wanted === undefined || wanted.includes(name)).map((name) => {
    if (name === "typescript") return typescript();
    if (name === "typescript-lowest") return typescriptLowest();
    return name === "python-aio" ? other("python", name, "driver-aio") : other(name);
  });
}

/** For the long suites in which only a client's transport makes a difference. Default: the TypeScript client. */
export const transportLanguages = (): readonly Language[] =>
  languages(process.env.SAFEFILE_TEST_LANGUAGES ?? "typescript");

/** Set in CI, where a missing toolchain is a failure. */
export const ALL_REQUIRED = process.env.SAFEFILE_TEST_LANGUAGES_REQUIRED === "1";

/** The clients whose whole suite the nightly tier runs. The others get a short run there. */
export const QUICK: readonly string[] = ["typescript-lowest", "python"];

/** Declares the tests of a suite for the clients of one tier. */
export function withClientsOf(
  tier: "nightly" | "release",
  declare: (clients: readonly Language[]) => void,
  except?: string,
): void {
  const clients = languages().filter(({ name }) => name !== except && QUICK.includes(name) === (tier === "nightly"));
  if (clients.length > 0) declare(clients);
  else test("the clients", { skip: "SAFEFILE_TEST_LANGUAGES names none of this tier" });
}
