import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { CommandFailure } from "./command-failure.js";
import { ALL_REQUIRED, languages } from "./languages.js";

const python = languages().find(({ name }) => name === "python");
const skip = python ? !ALL_REQUIRED && (python.missing ?? false) : "Python is not among SAFEFILE_TEST_LANGUAGES";

test("the Python client passes fsspec's own suite", { skip, timeout: 25 * 60_000 }, async () => {
  for (const command of [python!.build!, [...python!.test!, "tests/test_fsspec_abstract.py"]])
    await promisify(execFile)(command[0]!, command.slice(1), { cwd: python!.cwd }).catch((output) => {
      throw new CommandFailure(command, output);
    });
});
