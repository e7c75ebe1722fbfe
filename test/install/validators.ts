import { spawnSync } from "node:child_process";
import { ROOT, shell } from "./machine.js";

export const whyNoValidators = (): string | false =>
  spawnSync("python3", ["-c", "import ensurepip, venv"]).status !== 0 && "the validators need python3 with venv";

/** Installs the programs of validators.txt, once, and returns their directory. */
export async function validators(): Promise<string> {
  await shell(`mkdir -p .tools && exec 9>.tools/validators.lock && flock 9
    cmp -s test/install/validators.txt .tools/validators/validators.txt && exit
    python3 -m venv --clear .tools/validators
    .tools/validators/bin/pip install --quiet --no-compile -r test/install/validators.txt
    cp test/install/validators.txt .tools/validators`);
  return `${ROOT}/.tools/validators/bin`;
}
