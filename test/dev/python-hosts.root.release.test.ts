import test from "node:test";
import { ROOT } from "../install/machine.js";
import { Project } from "./project.js";
import { needs } from "./toolchains.js";

test("the Python client works under gevent, zarr, xarray and dask", needs("python"), async (t) => {
  const project = await Project.make(t);
  const client = `${ROOT}/clients/python`;
  await project.run(`'${client}/dev.sh' build`);
  project.install("python", `${ROOT}/.tools/python/venv/bin/python`);
  await project.run(`python -m pip install --no-deps --no-compile -t site -r '${client}/tests/requirements-hosts.txt'`);
  await project.run(`env PYTHONPATH="$PWD/site" python -m pytest '${client}/tests/test_hosts.py'`);
});
